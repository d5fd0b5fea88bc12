using Coordinator.Api.Http.Requests;
using Coordinator.Peers.Gateway;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Options;

namespace Coordinator.Api.Access;

/// <summary>Resolves the services that the client interfaces need from the hosting application.</summary>
internal static class ClientApiServiceResolver
{
    public static HttpInterfaceOptions OptionsOf(IApplicationBuilder app) => OptionsOf(app.ApplicationServices);

    public static HttpInterfaceOptions OptionsOf(HttpContext context) => OptionsOf(context.RequestServices);

    public static TimeProvider TimeOf(IApplicationBuilder app) => TimeOf(app.ApplicationServices);

    public static TimeProvider TimeOf(HttpContext context) => TimeOf(context.RequestServices);

    /// <summary>Returns a token that is canceled when the application begins to stop.</summary>
    public static CancellationToken StoppingOf(IApplicationBuilder app) =>
        app.ApplicationServices.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;

    public static ILogger LoggerOf(IApplicationBuilder app) =>
        app.ApplicationServices.GetRequiredService<ILoggerFactory>().CreateLogger("Coordinator.Silo.Http");

    public static AccessRejectionTracker RejectionsOf(IApplicationBuilder app) =>
        app.ApplicationServices.GetRequiredService<AccessRejectionTracker>();

    /// <summary>Creates the gateway for remote clients, which enforces the request and watch quotas.</summary>
    public static ValidatingGateway GatewayOf(IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways) => new(
        gateways, OptionsOf(app), LoggerOf(app), RejectionsOf(app), app.ApplicationServices.GetRequiredService<RequestRateLimiter>(),
        app.ApplicationServices.GetRequiredService<WatchQuotaEnforcer>());

    public static LongRunningRequestLimiter LongRunningRequestsOf(HttpContext context) =>
        context.RequestServices.GetRequiredService<LongRunningRequestLimiter>();

    /// <summary>Returns the caller of a request, as authenticated by the silo or the hosting application.</summary>
    public static Caller CallerOf(HttpContext context) => context.Features.Get<Caller>() ?? Caller.Of(context);

    private static HttpInterfaceOptions OptionsOf(IServiceProvider services) => services.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value;

    private static TimeProvider TimeOf(IServiceProvider services) => services.GetService<TimeProvider>() ?? TimeProvider.System;
}
