using Coordinator.Grains;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Options;

namespace Coordinator.Silo.Access;

/// <summary>What the clients' interfaces need of the application that they are part of.</summary>
internal static class InterfaceServices
{
    public static HttpInterfaceOptions OptionsOf(IApplicationBuilder app) =>
        app.ApplicationServices.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value;

    public static TimeProvider TimeOf(IApplicationBuilder app) => TimeOf(app.ApplicationServices);

    public static TimeProvider TimeOf(HttpContext context) => TimeOf(context.RequestServices);

    /// <summary>Cancelled when the application begins to stop.</summary>
    public static CancellationToken StoppingOf(IApplicationBuilder app) =>
        app.ApplicationServices.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;

    public static ILogger LoggerOf(IApplicationBuilder app) =>
        app.ApplicationServices.GetRequiredService<ILoggerFactory>().CreateLogger("Coordinator.Silo.Http");

    public static AccessRefusals RefusalsOf(IApplicationBuilder app) =>
        app.ApplicationServices.GetRequiredService<AccessRefusals>();

    /// <summary>The gateway for remote clients, to which the quotas apply.</summary>
    public static CheckedGateway GatewayOf(IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways) => new(
        gateways, OptionsOf(app), LoggerOf(app), RefusalsOf(app), app.ApplicationServices.GetRequiredService<RequestQuota>(),
        app.ApplicationServices.GetRequiredService<WatchQuota>());

    public static LastingRequests LastingRequestsOf(HttpContext context) =>
        context.RequestServices.GetRequiredService<LastingRequests>();

    /// <summary>Who has sent a request, as the silo or the application that it is a part of has found out.</summary>
    public static Caller CallerOf(HttpContext context) => context.Features.Get<Caller>() ?? Caller.Of(context);

    private static TimeProvider TimeOf(IServiceProvider services) => services.GetService<TimeProvider>() ?? TimeProvider.System;
}
