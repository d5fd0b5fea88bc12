using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Coordinator.Tests.Server;

namespace Coordinator.Tests.Fuzz;

/// <summary>
/// Describes the server under test to the fuzzing clients. It provides the server address and a few live sessions to
/// use in requests. It also knows the session of the well-behaved <see cref="WellBehavedClient"/> client, which fuzzed
/// requests must never name.
/// </summary>
internal sealed class FuzzTarget(Uri address, long sparedSession)
{
    private const int SessionCount = 6;

    private readonly long[] _sessions = new long[SessionCount];
    private readonly Regex _spared = new($"(?<![0-9]){sparedSession}(?![0-9])", RegexOptions.CultureInvariant);

    public IReadOnlyList<long> Sessions => _sessions;

    public int Port => address.Port;

    /// <summary>
    /// Returns true if the text of a fuzz case does not contain the session id of the <see cref="WellBehavedClient"/>
    /// client.
    /// </summary>
    public bool Spares(string text) => sparedSession == 0 || !_spared.IsMatch(text);

    /// <summary>Creates new sessions, because fuzzed requests can end the existing ones.</summary>
    public async Task RenewSessionsAsync()
    {
        for (int i = 0; i < SessionCount; i++)
        {
            HttpReply response = await RequestAsync("POST", "/v1/sessions", """{"ttlSeconds":3600}""");
            Assert.Equal(HttpStatusCode.OK, response.Status);
            _sessions[i] = long.Parse(response.Json.GetProperty("sessionId").GetString()!, CultureInfo.InvariantCulture);
        }
    }

    public async Task<TcpClient> ConnectAsync()
    {
        TcpClient tcp = new() { NoDelay = true };
        await tcp.ConnectAsync(IPAddress.Loopback, Port);
        return tcp;
    }

    public async Task<HttpReply> RequestAsync(string method, string target, string? json = null)
    {
        using HttpClient client = new() { BaseAddress = address };
        using HttpRequestMessage request = new(new HttpMethod(method), target);
        if (json is not null)
            request.Content = new StringContent(json, new System.Net.Http.Headers.MediaTypeHeaderValue("application/json"));
        using HttpResponseMessage response = await client.SendAsync(request);
        return new HttpReply(response.StatusCode, new Dictionary<string, string>(), await response.Content.ReadAsByteArrayAsync());
    }
}
