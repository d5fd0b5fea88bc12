// The application that scripts/packaging/defaults runs. The setting Hosting selects how it uses Coordinator, and every
// Coordinator option keeps its default. The header X-User signs a caller in, with the role of the same name.
using System.Security.Claims;
using System.Text.Encodings.Web;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Grains.Orleans;
using Coordinator.Hosting;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.Options;
using Orleans.Hosting;

WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
string? hosting = builder.Configuration["Hosting"];
if (hosting == "client")
{
    builder.Services.AddCoordinatorClient(builder.Configuration.GetSection("Coordinator"));
    builder.Build().Run();
    return;
}

if (hosting == "orleans")
    builder.UseOrleans(silo => silo.UseLocalhostClustering(builder.Configuration.GetValue<int>("SiloPort"), gatewayPort: 0).UseCoordinator("shop"));
else
    builder.AddCoordinator("shop");

builder.Configuration.AddCoordinator("app/");
builder.Services.AddStartupTask<Migrate>("shop/migrate");
builder.Services.AddAuthentication().AddScheme<AuthenticationSchemeOptions, HeaderAuthenticationHandler>("header", null);
builder.Services.AddAuthorizationBuilder()
    .SetFallbackPolicy(new AuthorizationPolicyBuilder().RequireAuthenticatedUser().Build())
    .AddPolicy("support", policy => policy.RequireRole("support", "auditor", "operator"))
    .AddPolicy("auditor", policy => policy.RequireRole("auditor"))
    .AddPolicy("operator", policy => policy.RequireRole("operator"));

WebApplication app = builder.Build();
app.MapCoordinator("/fallback");
app.MapCoordinator("/signed-in").RequireAuthorization();
app.MapCoordinator("/named").RequireAuthorization("operator");
app.MapCoordinator("/open").AllowAnonymous();
app.MapCoordinator(readPolicy: "support", writePolicy: "operator", pattern: "/split", secretsPolicy: "auditor");
app.Run();

internal sealed class Migrate : StartupTask
{
    protected override Task RunAsync(HoldingHandle held, CancellationToken stopping) => Console.Out.WriteLineAsync("The migration ran.");
}

internal sealed class HeaderAuthenticationHandler(IOptionsMonitor<AuthenticationSchemeOptions> options, ILoggerFactory logs, UrlEncoder encoder)
    : AuthenticationHandler<AuthenticationSchemeOptions>(options, logs, encoder)
{
    protected override Task<AuthenticateResult> HandleAuthenticateAsync()
    {
        string? user = Request.Headers["X-User"];
        if (user is null)
            return Task.FromResult(AuthenticateResult.NoResult());

        ClaimsIdentity identity = new([new Claim(ClaimTypes.Name, user), new Claim(ClaimTypes.Role, user)], Scheme.Name);
        return Task.FromResult(AuthenticateResult.Success(new AuthenticationTicket(new ClaimsPrincipal(identity), Scheme.Name)));
    }
}
