using System.Net;
using System.Text;
using System.Text.Json;
using Coordinator.Contracts;

namespace Coordinator.Tests.Server.Http;

/// <summary>A server-sent event, with its data lines joined as the specification requires.</summary>
internal sealed record StreamEvent(string Name, string? Id, string Data)
{
    public JsonElement Json => JsonElement.Parse(Data);
}

/// <summary>Reads one event stream according to the server-sent events specification.</summary>
internal sealed class EventReader : IDisposable
{
    private readonly HttpResponseMessage _response;
    private readonly StreamReader _lines;
    private readonly string _target;

    private EventReader(HttpResponseMessage response, Stream body, string target)
    {
        _response = response;
        _target = target;
        _lines = new StreamReader(body, Encoding.UTF8);
    }

    public HttpResponseMessage Response => _response;

    /// <summary>The number of comment lines received. The silo sends them as keep-alives.</summary>
    public int Comments { get; private set; }

    /// <summary>The delay in milliseconds before a browser reconnects after the stream ends.</summary>
    public string? Retry { get; private set; }

    public static async Task<EventReader> OpenAsync(HttpClient client, string path, string? lastEventId = null)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, path);
        request.Headers.Accept.ParseAdd("text/event-stream");
        if (lastEventId is not null)
            request.Headers.Add("Last-Event-ID", lastEventId);
        HttpResponseMessage response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        if (response.StatusCode != HttpStatusCode.OK)
            throw new HttpRequestException($"{path}: {await response.Content.ReadAsStringAsync()}");
        return new EventReader(response, await response.Content.ReadAsStreamAsync(), request.RequestUri!.PathAndQuery);
    }

    /// <summary>Reads the next server-sent event.</summary>
    /// <returns>The event, or null if the stream has ended. An incomplete event is discarded.</returns>
    public async Task<StreamEvent?> NextAsync()
    {
        using CancellationTokenSource timeout = new(HttpTestSilo.WaitTimeout);
        string name = "message";
        string? id = null;
        List<string> data = [];
        while (await _lines.ReadLineAsync(timeout.Token) is { } line)
        {
            if (line.Length == 0 && data.Count > 0)
            {
                StreamEvent received = new(name, id, string.Join('\n', data));
                OpenApiCheck.AssertDescribed(_target, received);
                return received;
            }
            if (line.StartsWith(':'))
            {
                Comments++;
            }
            else if (line.Split(": ", 2) is [var field, var value])
            {
                _ = field switch
                {
                    "event" => name = value,
                    "id" => id = value,
                    "data" => Add(data, value),
                    "retry" => Retry = value,
                    _ => throw new FormatException(line),
                };
            }
        }
        return null;
    }

    /// <summary>Returns the next event that is not a progress event.</summary>
    public async Task<StreamEvent?> NextChangeAsync()
    {
        StreamEvent? next = await NextAsync();
        while (next is { Name: "progress" })
            next = await NextAsync();
        return next;
    }

    public static void AssertProblem(StreamEvent? last, ErrorCode code)
    {
        Assert.Equal("error", last?.Name);
        Assert.Null(last!.Id);
        Assert.Equal(code.ToString(), last.Json.GetProperty("code").GetString());
    }

    public void Dispose()
    {
        _lines.Dispose();
        _response.Dispose();
    }

    private static string Add(List<string> data, string line)
    {
        data.Add(line);
        return line;
    }
}
