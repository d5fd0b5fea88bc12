using System.Net;
using System.Net.WebSockets;
using Coordinator.Contracts;

namespace Coordinator.Tests.Server.Access;

public sealed class HttpGuardTests : IAsyncLifetime
{
    private HttpTestSilo _silo = null!;

    public async Task InitializeAsync() => _silo = await HttpTestSilo.StartAsync(options =>
    {
        options.AllowedHosts = ["silo.example", "port.example:99"];
        options.AllowedOrigins = ["https://console.example"];
    });

    public async Task DisposeAsync() => await _silo.DisposeAsync();

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("127.0.0.1:1")]
    [InlineData("127.9.9.9:7400")]
    [InlineData("LocalHost:7400")]
    [InlineData("[::1]:7400")]
    [InlineData("silo.example")]
    [InlineData("Silo.Example:7400")]
    [InlineData("port.example:99")]
    public async Task Loopback_and_allowed_hosts_are_served(string host) =>
        Assert.Equal(HttpStatusCode.OK, (await GetAsync(host)).Status);

    [Theory]
    [InlineData("evil.example")]
    [InlineData("evil.example:7400")]
    [InlineData("127.0.0.1.evil.example")]
    [InlineData("localhost.evil.example")]
    [InlineData("10.0.0.1")]
    [InlineData("0.0.0.0")]
    [InlineData("port.example:98")]
    [InlineData("")]
    [InlineData("a$b")]
    [InlineData("hhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhh$h")]
    public async Task An_unknown_host_is_rejected(string host) => (await GetAsync(host)).AssertProblem(ErrorCode.ForbiddenHost);

    [Theory]
    [InlineData("1.0\r\n")] // HAProxy sends HTTP/1.0 health checks without a Host header.
    // Cloud load balancers send the server's IP address as the Host header.
    [InlineData("1.1\r\nHost: 10.0.0.1:7400\r\n")]
    [InlineData("1.1\r\nHost: \r\n")]
    public async Task Health_checks_are_served_for_any_host(string rest)
    {
        foreach (string path in new[] { "/health/live", "/health/started", "/health/ready" })
            Assert.Equal(HttpStatusCode.OK, (await _silo.SendRawAsync($"GET {path} HTTP/{rest}Connection: close\r\n\r\n")).Status);
        // Only the exact health paths are exempt. The exemption is based on the raw request path, not on the path after
        // "../" segments have been resolved.
        foreach (string path in new[] { "/v1/status", "/v1/config/health/ready", "/v1/config/../../health/ready", "/health/ready/../../v1/status" })
            (await _silo.SendRawAsync($"GET {path} HTTP/{rest}Connection: close\r\n\r\n")).AssertProblem(ErrorCode.ForbiddenHost);
    }

    [Theory]
    [InlineData("https://evil.example")]
    [InlineData("http://localhost:3000")]
    [InlineData("null")]
    [InlineData("")]
    public async Task A_page_from_a_foreign_origin_cannot_make_changes(string origin)
    {
        foreach ((string method, string path) in new[] { ("POST", "/v1/sessions"), ("PUT", "/v1/config/k"), ("DELETE", "/v1/config/k") })
            (await SendFromAsync(method, path, origin)).AssertProblem(ErrorCode.ForbiddenOrigin);
        Assert.Empty(_silo.Group.Proposed);
        Assert.Equal(HttpStatusCode.OK, (await SendFromAsync("GET", "/v1/status", origin)).Status);
    }

    [Theory]
    [InlineData("same-origin", HttpStatusCode.OK)]
    [InlineData("same-site", HttpStatusCode.Forbidden)]
    [InlineData("cross-site", HttpStatusCode.Forbidden)]
    public async Task Behind_a_proxy_that_terminates_TLS_only_the_own_page_can_make_changes(string site, HttpStatusCode expected)
    {
        HttpReply reply = await _silo.SendRawAsync(
            $"PUT /v1/config/k HTTP/1.1\r\nHost: localhost\r\nOrigin: https://localhost\r\nSec-Fetch-Site: {site}\r\n"
            + "Connection: close\r\nContent-Length: 0\r\n\r\n");

        Assert.Equal(expected, reply.Status);
    }

    [Fact]
    public async Task Pages_from_the_silos_own_origin_and_from_allowed_origins_can_make_changes()
    {
        foreach (string origin in new[] { $"http://127.0.0.1:{_silo.Address.Port}", "https://console.example" })
            Assert.Equal(HttpStatusCode.OK, (await SendFromAsync("PUT", "/v1/config/k", origin)).Status);
    }

    [Fact]
    public async Task A_foreign_origin_is_never_allowed_to_read_a_response() =>
        Assert.DoesNotContain("Access-Control-Allow-Origin",
            (await SendFromAsync("GET", "/v1/status", "https://evil.example")).Headers.Keys);

    [Theory]
    [InlineData("GET", "/v1/status", HttpStatusCode.OK)]
    [InlineData("PUT", "/v1/config/k", HttpStatusCode.OK)]
    [InlineData("GET", "/v1/nothing", HttpStatusCode.NotFound)]
    [InlineData("POST", "/v1/sessions", HttpStatusCode.BadRequest)]
    public async Task An_allowed_origin_can_read_every_response_and_its_headers(string method, string path, HttpStatusCode status)
    {
        HttpReply response = await SendFromAsync(method, path, "https://console.example");
        Assert.Equal(status, response.Status);
        Assert.Equal(("https://console.example", "Origin"), (response.Headers["Access-Control-Allow-Origin"], response.Headers["Vary"]));
        string[] exposed = response.Headers["Access-Control-Expose-Headers"].Split(", ");
        Assert.All(response.Headers.Keys.Where(name => name is "ETag" || name.StartsWith("X-", StringComparison.Ordinal)),
            name => Assert.Contains(name, exposed));
    }

    [Theory]
    [InlineData("*")]
    [InlineData("HTTPS://Console.Example:443/")]
    public async Task An_origin_that_matches_a_wildcard_or_an_equivalent_URL_can_read_responses(string allowed)
    {
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync(options => options.AllowedOrigins = [allowed]);
        Task<HttpReply> SendAsync(string method) => silo.SendAsync(method, "/v1/config", null, request =>
        {
            request.Headers.Add("Origin", "https://console.example");
            request.Headers.Add("Access-Control-Request-Method", "PUT");
        });
        foreach ((string method, HttpStatusCode status) in new[] { ("GET", HttpStatusCode.OK), ("OPTIONS", HttpStatusCode.NoContent) })
        {
            HttpReply response = await SendAsync(method);
            Assert.Equal((status, "https://console.example"), (response.Status, response.Headers.GetValueOrDefault("Access-Control-Allow-Origin")));
        }
    }

    [Fact]
    public async Task A_preflight_request_returns_the_methods_and_headers_that_an_allowed_origin_can_send()
    {
        Task<HttpReply> RequestAsync(string origin) => _silo.SendAsync("OPTIONS", "/v1/config/k", null, request =>
        {
            request.Headers.Add("Origin", origin);
            request.Headers.Add("Access-Control-Request-Method", "PUT");
            request.Headers.Add("Access-Control-Request-Headers", "content-type,if-match");
        });
        HttpReply allowed = await RequestAsync("https://console.example");
        Assert.Equal((HttpStatusCode.NoContent, "https://console.example"), (allowed.Status, allowed.Headers["Access-Control-Allow-Origin"]));
        Assert.Contains("PUT", allowed.Headers["Access-Control-Allow-Methods"], StringComparison.Ordinal);
        Assert.Contains("If-Match", allowed.Headers["Access-Control-Allow-Headers"], StringComparison.Ordinal);

        HttpReply foreign = await RequestAsync("https://evil.example");
        foreign.AssertProblem(ErrorCode.ForbiddenOrigin);
        Assert.DoesNotContain("Access-Control-Allow-Origin", foreign.Headers.Keys);
    }

    [Fact]
    public async Task A_page_from_a_foreign_origin_cannot_open_a_WebSocket()
    {
        WebSocketException rejected = await Assert.ThrowsAsync<WebSocketException>(() =>
            _silo.OpenSocketAsync(options => options.SetRequestHeader("Origin", "https://evil.example")));
        Assert.Contains("403", rejected.Message, StringComparison.Ordinal);
        using ClientWebSocket own = await _silo.OpenSocketAsync(options =>
            options.SetRequestHeader("Origin", $"http://127.0.0.1:{_silo.Address.Port}"));
        Assert.Equal(WebSocketState.Open, own.State);
    }

    private Task<HttpReply> GetAsync(string host) =>
        _silo.SendRawAsync($"GET /v1/status HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");

    private Task<HttpReply> SendFromAsync(string method, string path, string origin) => _silo.SendRawAsync(
        $"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{_silo.Address.Port}\r\nOrigin: {origin}\r\nConnection: close\r\n"
        + "Content-Length: 0\r\n\r\n");
}
