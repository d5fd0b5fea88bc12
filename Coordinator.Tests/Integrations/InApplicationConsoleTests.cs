using System.Net;
using System.Security.Claims;
using System.Text.Encodings.Web;
using Coordinator.Client;
using Coordinator.Tests.Postgres;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations;

/// <summary>
/// Tests the web console and the HTTP API when they are mapped into an application's ASP.NET Core pipeline and
/// protected by its authorization.
/// </summary>
[Trait("Category", "Slow")]
public sealed class InApplicationConsoleTests(PostgresServer server) : InApplicationTest(server)
{
    private const string UserHeader = "X-User";

    [Fact]
    public async Task Mapped_endpoints_require_an_authorization_policy_or_AllowAnonymous()
    {
        await using WebApplication app = await StartAsync(app =>
        {
            app.MapCoordinator();
            app.MapCoordinator("/users").RequireAuthorization();
            app.MapGroup("/operators").MapCoordinator("locks").RequireAuthorization("operator");
            app.MapCoordinator("/all").AllowAnonymous();
        });
        (HttpStatusCode status, string text) = await AskAsync(app, "/coordinator/v1/config", "vera");
        Assert.Equal(HttpStatusCode.Forbidden, status);
        Assert.Contains("app.MapCoordinator().RequireAuthorization()", text, StringComparison.Ordinal);

        Assert.Equal(HttpStatusCode.Unauthorized, (await AskAsync(app, "/users/v1/config")).Status);
        Assert.Equal(HttpStatusCode.OK, (await AskAsync(app, "/users/v1/config", "vera")).Status);
        Assert.Equal(HttpStatusCode.Forbidden, (await AskAsync(app, "/operators/locks/v1/config", "vera")).Status);
        Assert.Equal(HttpStatusCode.OK, (await AskAsync(app, "/operators/locks/v1/config", "olaf")).Status);
        Assert.Contains("<html", (await AskAsync(app, "/operators/locks", "olaf", accept: "text/html")).Text, StringComparison.Ordinal);

        await using CoordinatorClient client = new(app.Urls.Single() + "/all");
        await client.Configuration.PutAsync("names/a%2Fb", "1");
        Assert.Equal((HttpStatusCode.OK, "1"), await AskAsync(app, "/all/v1/config/names/a%252Fb"));
    }

    [Fact]
    public async Task A_fallback_policy_counts_as_authorization()
    {
        await using WebApplication app = await StartAsync(
            app => app.MapCoordinator(), options => options.FallbackPolicy = new AuthorizationPolicyBuilder().RequireAuthenticatedUser().Build());
        Assert.Equal(HttpStatusCode.Unauthorized, (await AskAsync(app, "/coordinator/v1/config")).Status);
        Assert.Equal(HttpStatusCode.OK, (await AskAsync(app, "/coordinator/v1/config", "vera")).Status);
    }

    private static async Task<(HttpStatusCode Status, string Text)> AskAsync(
        WebApplication app, string path, string? user = null, string accept = "*/*")
    {
        using HttpClient client = new();
        using HttpRequestMessage request = new(HttpMethod.Get, app.Urls.Single() + path);
        request.Headers.Add("Accept", accept);
        if (user is not null)
            request.Headers.Add(UserHeader, user);
        using HttpResponseMessage response = await client.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    private async Task<WebApplication> StartAsync(Action<WebApplication> map, Action<AuthorizationOptions>? configure = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Configuration["ConnectionStrings:shop"] = ConnectionString;
        builder.AddCoordinator("shop", options => options.DataFolder = Folder);
        builder.Services.AddAuthentication("test").AddScheme<AuthenticationSchemeOptions, ByHeader>("test", null);
        builder.Services.AddAuthorizationBuilder().AddPolicy("operator", policy => policy.RequireUserName("olaf"));
        if (configure is not null)
            builder.Services.Configure(configure);
        WebApplication app = builder.Build();
        map(app);
        await app.StartAsync();
        return app;
    }

    private sealed class ByHeader(IOptionsMonitor<AuthenticationSchemeOptions> options, ILoggerFactory logs, UrlEncoder encoder)
        : AuthenticationHandler<AuthenticationSchemeOptions>(options, logs, encoder)
    {
        protected override Task<AuthenticateResult> HandleAuthenticateAsync() => Task.FromResult(
            Request.Headers[UserHeader] is [{ } user]
                ? AuthenticateResult.Success(new AuthenticationTicket(
                    new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, user)], Scheme.Name)), Scheme.Name))
                : AuthenticateResult.NoResult());
    }
}
