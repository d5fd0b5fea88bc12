using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Security.Claims;
using System.Text.Encodings.Web;
using Coordinator.Client;
using Coordinator.Tests.Postgres;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>
/// Tests the web console and the HTTP API when they are mapped into an application's ASP.NET Core pipeline and
/// protected by its authorization.
/// </summary>
[Trait("Category", "Slow")]
[SuppressMessage("Reliability", "CA1001", Justification = "NotedLogs holds no resources.")]
public class InApplicationConsoleTests(PostgresServer server) : InApplicationTest(server)
{
    private const string UserHeader = "X-User";

    private readonly ConcurrentDictionary<string, bool> _revoked = new();
    private readonly NotedLogs _logs = new();

    [Fact]
    public async Task Mapped_endpoints_require_an_authorization_policy_or_AllowAnonymous()
    {
        await using WebApplication app = await StartAsync(app =>
        {
            app.MapCoordinator();
            app.MapCoordinator("/users").RequireAuthorization("user");
            app.MapCoordinator("/role").RequireAuthorization(new AuthorizeAttribute { Roles = "olaf" });
            app.MapGroup("/staff").RequireAuthorization("operator").MapCoordinator();
            app.MapGroup("/operators").MapCoordinator("locks").RequireAuthorization("operator");
            app.MapCoordinator("/all").AllowAnonymous();
        });
        (HttpStatusCode status, string text) = await RequestAsync(app, "/coordinator/v1/config", "vera");
        Assert.Equal(HttpStatusCode.Forbidden, status);
        Assert.Contains("app.MapCoordinator().RequireAuthorization(", text, StringComparison.Ordinal);

        foreach (string prefix in (string[])["/role", "/staff/coordinator"])
        {
            Assert.Equal(HttpStatusCode.Forbidden, (await RequestAsync(app, $"{prefix}/v1/config", "vera")).Status);
            Assert.Equal(HttpStatusCode.OK, (await RequestAsync(app, $"{prefix}/v1/config", "olaf")).Status);
        }

        Assert.Equal(HttpStatusCode.Unauthorized, (await RequestAsync(app, "/users/v1/config")).Status);
        Assert.Equal(HttpStatusCode.OK, (await RequestAsync(app, "/users/v1/config", "vera")).Status);
        Assert.Equal(HttpStatusCode.Forbidden, (await RequestAsync(app, "/operators/locks/v1/config", "vera")).Status);
        Assert.Equal(HttpStatusCode.OK, (await RequestAsync(app, "/operators/locks/v1/config", "olaf")).Status);
        Assert.Contains("<html", (await RequestAsync(app, "/operators/locks", "olaf", accept: "text/html")).Text, StringComparison.Ordinal);

        await using CoordinatorClient client = new(app.Urls.Single() + "/all");
        await client.Configuration.PutAsync("names/a%2Fb", "1");
        Assert.Equal((HttpStatusCode.OK, "1"), await RequestAsync(app, "/all/v1/config/names/a%252Fb"));
    }

    [Fact]
    public async Task The_default_and_fallback_policies_admit_no_user()
    {
        await using WebApplication app = await StartAsync(
            app =>
            {
                app.MapCoordinator("/fallback");
                app.MapCoordinator("/default").RequireAuthorization();
                app.MapCoordinator("/scheme").RequireAuthorization(new AuthorizeAttribute { AuthenticationSchemes = "test" });
                app.MapGroup("/group").RequireAuthorization().MapCoordinator("");
            },
            options => options.FallbackPolicy = new AuthorizationPolicyBuilder().RequireAuthenticatedUser().Build());

        Assert.Matches("/.* rejects all requests.*RequireAuthorization", await _logs.FirstAsync(4539).WaitAsync(WaitTimeout));
        foreach (string prefix in (string[])["/fallback", "/default", "/scheme", "/group"])
        {
            foreach (string path in (string[])["/", "/v1/config", "/v1/connect", "/v1/groups/0/snapshot"])
            {
                (HttpStatusCode status, string text) = await RequestAsync(app, prefix + path, "vera", accept: "text/html");
                Assert.Equal((prefix, path, HttpStatusCode.Forbidden), (prefix, path, status));
                Assert.Contains("no authorization policy of its own", text, StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    public async Task The_read_policy_allows_no_changes_over_HTTP_or_WebSocket()
    {
        await using WebApplication app = await StartAsync(app => app.MapCoordinator(readPolicy: "user", writePolicy: "operator"));
        await using CoordinatorClient writer = ClientOf(app, "olaf"), reader = ClientOf(app, "vera");
        await writer.Configuration.PutAsync("a", "1");

        Assert.Equal(HttpStatusCode.Unauthorized, (await RequestAsync(app, "/coordinator/v1/config/a")).Status);
        Assert.Equal((HttpStatusCode.OK, "1"), await RequestAsync(app, "/coordinator/v1/config/a", "vera"));
        Assert.Equal(HttpStatusCode.OK, (await RequestAsync(app, "/coordinator/v1/status", "vera")).Status);
        Assert.NotNull(await reader.Configuration.GetAsync("a"));
        foreach ((HttpMethod method, string path) in ((HttpMethod, string)[])[(HttpMethod.Delete, "config/a"), (HttpMethod.Get, "groups/0/snapshot")])
        {
            (HttpStatusCode status, string text) = await RequestAsync(app, $"/coordinator/v1/{path}", "vera", method: method);
            Assert.Equal(HttpStatusCode.Forbidden, status);
            Assert.Contains("write policy", text, StringComparison.Ordinal);
        }
        CoordinatorException rejected = await Assert.ThrowsAnyAsync<CoordinatorException>(() => reader.Locks.AcquireAsync("orders/1"));
        Assert.Equal(Coordinator.Contracts.ErrorCode.PermissionDenied, rejected.Code);
        Assert.Equal((HttpStatusCode.OK, "1"), await RequestAsync(app, "/coordinator/v1/config/a", "olaf"));
        Assert.Contains("\"readOnly\":true", (await RequestAsync(app, "/coordinator/v1/access/me", "vera")).Text, StringComparison.Ordinal);
        Assert.DoesNotContain("readOnly", (await RequestAsync(app, "/coordinator/v1/access/me", "olaf")).Text, StringComparison.Ordinal);
        Assert.False(_logs.FirstAsync(4539).IsCompleted);
    }

    [Fact]
    public async Task A_write_policy_accepts_only_its_own_authentication_schemes()
    {
        await using WebApplication app = await StartAsync(
            app =>
            {
                app.MapCoordinator("user", "byCookie", "/cookie");
                app.MapCoordinator("user", "byHeader", "/header");
            },
            options =>
            {
                options.AddPolicy("byCookie", policy => policy.AddAuthenticationSchemes("employees").RequireAuthenticatedUser());
                options.AddPolicy("byHeader", policy => policy.AddAuthenticationSchemes("test").RequireAuthenticatedUser());
            });
        Assert.Equal(HttpStatusCode.Forbidden, (await RequestAsync(app, "/cookie/v1/config/a", "vera", method: HttpMethod.Put)).Status);
        Assert.Equal(HttpStatusCode.OK, (await RequestAsync(app, "/header/v1/config/a", "vera", method: HttpMethod.Put)).Status);
    }

    [Theory]
    [InlineData("vera")]
    [InlineData("permission of vera")]
    public async Task An_open_WebSocket_is_closed_after_its_sign_in_or_permission_is_revoked(string revocation)
    {
        await using WebApplication app = await StartAsync(
            app => app.MapCoordinator().RequireAuthorization("permitted"),
            options => options.AddPolicy("permitted", policy => policy.RequireAuthenticatedUser()
                .RequireAssertion(context => !_revoked.ContainsKey($"permission of {context.User.Identity?.Name}"))));
        await using CoordinatorClient revoked = ClientOf(app, "vera"), kept = ClientOf(app, "olaf");
        await using LockHandle keptLock = await kept.Locks.AcquireAsync("orders/1");
        await using LockHandle lostLock = await revoked.Locks.AcquireAsync("orders/2");

        _revoked[revocation] = true;

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.Delay(TimeSpan.FromMinutes(1), lostLock.LostToken));
        Assert.False(keptLock.LostToken.IsCancellationRequested);
    }

    private static CoordinatorClient ClientOf(WebApplication app, string user) => new(new CoordinatorClientOptions
    {
        Endpoints = { app.Urls.Single() + "/coordinator" },
        SessionTtl = TimeSpan.FromSeconds(user == "vera" ? 3 : 60),
        ConfigureWebSocket = socket => socket.SetRequestHeader(UserHeader, user),
    });

    private static async Task<(HttpStatusCode Status, string Text)> RequestAsync(
        WebApplication app, string path, string? user = null, string accept = "*/*", HttpMethod? method = null)
    {
        using HttpClient client = new();
        using HttpRequestMessage request = new(method ?? HttpMethod.Get, app.Urls.Single() + path);
        request.Headers.Add("Accept", accept);
        if (user is not null)
            request.Headers.Add(UserHeader, user);
        using HttpResponseMessage response = await client.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    private async Task<WebApplication> StartAsync(Action<WebApplication> map, Action<AuthorizationOptions>? configure = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders().AddProvider(_logs);
        builder.Services.AddSingleton(_revoked);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Configuration["ConnectionStrings:shop"] = ConnectionString;
        Register(builder, Folder);
        builder.Services.AddAuthentication("test").AddScheme<AuthenticationSchemeOptions, ByHeader>("test", null).AddCookie("employees");
        builder.Services.AddHttpContextAccessor().AddDataProtection().UseEphemeralDataProtectionProvider();
        builder.Services.AddAuthorizationBuilder()
            .AddPolicy("operator", policy => policy.RequireUserName("olaf"))
            .AddPolicy("user", policy => policy.RequireAuthenticatedUser());
        if (configure is not null)
            builder.Services.Configure(configure);
        WebApplication app = builder.Build();
        map(app);
        await app.StartAsync();
        return app;
    }

    private sealed class ByHeader(
        IOptionsMonitor<AuthenticationSchemeOptions> options, ILoggerFactory logs, UrlEncoder encoder, ConcurrentDictionary<string, bool> revoked,
        IHttpContextAccessor accessor)
        : AuthenticationHandler<AuthenticationSchemeOptions>(options, logs, encoder)
    {
        protected override Task<AuthenticateResult> HandleAuthenticateAsync() => Task.FromResult(
            Request.Headers[UserHeader] is not [{ } user] ? AuthenticateResult.NoResult()
            : revoked.ContainsKey(user) ? SignOut()
            : AuthenticateResult.Success(new AuthenticationTicket(
                new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, user), new Claim(ClaimTypes.Role, user)], Scheme.Name)), Scheme.Name)));

        // ASP.NET Core Identity also deletes its cookie through the accessor when a security stamp has changed.
        private AuthenticateResult SignOut()
        {
            accessor.HttpContext!.Response.Cookies.Delete("user");
            return AuthenticateResult.Fail("The user has signed out.");
        }
    }
}
