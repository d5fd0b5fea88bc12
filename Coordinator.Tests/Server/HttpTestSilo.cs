using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Coordinator.Api.Access;
using Coordinator.Api.Http;
using Coordinator.Api.Http.Events;
using Coordinator.Api.Http.Responses;
using Coordinator.Api.Wire;
using Coordinator.Contracts;
using Coordinator.Peers.Gateway;
using Coordinator.Silo.Http;
using Coordinator.Tests.Server.Http;
using Coordinator.Tests.Server.Wire;
using Coordinator.WebConsole;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Tests.Server;

/// <summary>
/// Hosts the client interfaces on a real web server at a free port, backed by an in-memory or real group.
/// </summary>
internal sealed class HttpTestSilo : IAsyncDisposable
{
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly WebApplication _app;
    private readonly IReadOnlyList<GroupGateway> _gateways;

    private HttpTestSilo(WebApplication app, IReadOnlyList<GroupGateway> gateways)
    {
        _app = app;
        _gateways = gateways;
        Address = new Uri(app.Urls.Single());
        // Close an abandoned response stream immediately. By default, HttpClient keeps draining its connection for two
        // more seconds.
        Client = new HttpClient(new SocketsHttpHandler { ResponseDrainTimeout = TimeSpan.Zero })
        {
            BaseAddress = Address,
            Timeout = WaitTimeout,
        };
    }

    /// <summary>The first group, which must be an in-memory group.</summary>
    public HttpMemoryGateway Group => GroupAt(0);

    public HttpMemoryGateway GroupAt(int number) => (HttpMemoryGateway)_gateways[number];

    public Uri Address { get; }

    public HttpClient Client { get; }

    /// <summary>Whether traffic must match the OpenAPI description. Turn it off for impossible responses.</summary>
    public bool ChecksDescription { get; set; } = true;

    public static Task<HttpTestSilo> StartAsync(Action<HttpInterfaceOptions>? configure = null) =>
        StartAsync(new HttpMemoryGateway(), configure);

    public static Task<HttpTestSilo> StartAsync(GroupGateway group, Action<HttpInterfaceOptions>? configure = null) =>
        StartAsync([group], configure);

    public static async Task<HttpTestSilo> StartAsync(
        IReadOnlyList<GroupGateway> groups, Action<HttpInterfaceOptions>? configure = null, TimeProvider? time = null,
        string clusterId = "cluster")
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Services.AddCoordinatorHttp(configure);
        builder.Services.AddSingleton(time ?? TimeProvider.System);
        WebApplication app = builder.Build();
        app.UseWebConsole();
        app.UseCoordinatorGuards();
        app.UseCoordinatorAuthentication(groups);
        app.MapCoordinatorWire(groups, new Welcome { ClusterId = clusterId, SiloId = "silo-1" });
        app.MapCoordinatorHttp(groups);
        await app.StartAsync();
        return new HttpTestSilo(app, groups);
    }

    /// <summary>Creates a router without a server, for inspecting its route table.</summary>
    public static HttpRouter CreateRouter()
    {
        ValidatingGateway gateway = new([new HttpMemoryGateway()], new(), NullLogger.Instance);
        HttpInterfaceOptions options = new();
        return new HttpRouter(gateway, options,
            new EventStreamServer(gateway, options, TimeProvider.System, NullLogger.Instance, CancellationToken.None),
            new SnapshotResponseWriter(options, NullLogger.Instance), new AccessRejectionTracker());
    }

    public Task StopAsync() => _app.StopAsync();

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await _app.DisposeAsync();
    }

    /// <summary>Sends a request through <c>HttpClient</c>, which can normalize the request.</summary>
    public async Task<HttpReply> SendAsync(
        string method, string path, string? json = null, Action<HttpRequestMessage>? change = null)
    {
        using HttpRequestMessage request = new(new HttpMethod(method), path);
        if (json is not null)
            request.Content = new StringContent(json, Encoding.UTF8, "application/json");
        change?.Invoke(request);
        using HttpResponseMessage response = await Client.SendAsync(request);
        byte[] body = await response.Content.ReadAsByteArrayAsync();
        Dictionary<string, string> headers = response.Headers.Concat(response.Content.Headers)
            .ToDictionary(h => h.Key, h => string.Join(", ", h.Value), StringComparer.OrdinalIgnoreCase);
        HttpReply reply = new(response.StatusCode, headers, body);
        if (ChecksDescription)
            OpenApiCheck.AssertDescribed(method, request.RequestUri!.PathAndQuery, json, reply);
        return reply;
    }

    /// <summary>Sends a raw request and reads the entire response.</summary>
    public async Task<HttpReply> SendRawAsync(string request)
    {
        using TcpClient tcp = new();
        await tcp.ConnectAsync(IPAddress.Loopback, Address.Port);
        NetworkStream stream = tcp.GetStream();
        await stream.WriteAsync(Encoding.Latin1.GetBytes(request));
        using CancellationTokenSource timeout = new(WaitTimeout);
        using StreamReader reader = new(stream, Encoding.Latin1);
        HttpReply reply = HttpReply.Parse(await reader.ReadToEndAsync(timeout.Token));
        if (ChecksDescription && request.Split(' ', 3) is [var method, var target, _] && target.StartsWith('/'))
            OpenApiCheck.AssertDescribed(method, target, json: null, reply);
        return reply;
    }

    /// <summary>Sends a request with exactly the given target, without normalization.</summary>
    public Task<HttpReply> SendTargetAsync(string target, string method = "GET") => SendRawAsync(
        $"{method} {target} HTTP/1.1\r\nHost: 127.0.0.1:{Address.Port}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");

    public async Task<ClientWebSocket> OpenSocketAsync(Action<ClientWebSocketOptions>? configure = null)
    {
        ClientWebSocket socket = new();
        configure?.Invoke(socket.Options);
        using CancellationTokenSource timeout = new(WaitTimeout);
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{Address.Port}/v1/connect"), timeout.Token);
        return socket;
    }

    public async Task<WireTestClient> ConnectAsync()
    {
        WireTestClient client = new(await OpenSocketAsync());
        await client.GreetAsync();
        return client;
    }

    public async Task<string> CreateSessionAsync() =>
        (await SendAsync("POST", "/v1/sessions", """{"ttlSeconds":10}""")).Json.GetProperty("sessionId").GetString()!;
}

internal sealed record HttpReply(HttpStatusCode Status, IReadOnlyDictionary<string, string> Headers, byte[] Body)
{
    public string Text => Encoding.UTF8.GetString(Body);

    public JsonElement Json => JsonElement.Parse(Body);

    /// <summary>
    /// The error code of a problem details response, or <see langword="null"/> for any other response.
    /// </summary>
    public string? Code => Headers.GetValueOrDefault("Content-Type") == "application/problem+json"
        ? Json.GetProperty("code").GetString()
        : null;

    public static HttpReply Parse(string text)
    {
        int end = text.IndexOf("\r\n\r\n", StringComparison.Ordinal);
        string[] lines = text[..end].Split("\r\n");
        Dictionary<string, string> headers = lines.Skip(1).Select(line => line.Split(": ", 2))
            .ToDictionary(pair => pair[0], pair => pair[1], StringComparer.OrdinalIgnoreCase);
        return new HttpReply((HttpStatusCode)int.Parse(lines[0].Split(' ')[1], System.Globalization.CultureInfo.InvariantCulture),
            headers, Encoding.Latin1.GetBytes(text[(end + 4)..]));
    }

    public void AssertProblem(ErrorCode code)
    {
        Assert.Equal(code.ToString(), Code);
        Assert.Equal(ProblemDetailsWriter.StatusOf(code), (int)Status);
        Assert.Equal((int)Status, Json.GetProperty("status").GetInt32());
        Assert.Equal($"urn:coordinator:error:{code}", Json.GetProperty("type").GetString());
        Assert.NotEmpty(Json.GetProperty("title").GetString()!);
        AssertOwnNames(this);
    }

    /// <summary>
    /// Asserts that the error detail uses the camelCase field names of the HTTP API and not the snake_case names of the
    /// wire protocol.
    /// </summary>
    public static void AssertOwnNames(HttpReply rejection) =>
        Assert.DoesNotMatch("[a-z]_[a-z]", rejection.Json.GetProperty("detail").GetString()!);
}
