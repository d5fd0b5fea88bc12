using Coordinator.Grains;
using Coordinator.Silo.Access;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Options;

namespace Coordinator.Silo.Http;

/// <summary>Adds the HTTP+JSON interface to an ASP.NET application.</summary>
public static class CoordinatorHttp
{
    /// <summary>
    /// Registers the options of both interfaces, HTTP and WebSocket, and sets the web server's limits to match. Its connections end
    /// soon when their clients have vanished.
    /// </summary>
    public static IServiceCollection AddCoordinatorHttp(
        this IServiceCollection services, Action<HttpInterfaceOptions>? configure = null)
    {
        services.AddInterfaces().Configure(options => configure?.Invoke(options));
        services.AddOptions<KestrelServerOptions>().Configure<IOptions<HttpInterfaceOptions>>((server, options) =>
        {
            server.AddServerHeader = false;
            server.Limits.MaxConcurrentConnections = options.Value.ConnectionsMax;
            server.Limits.MaxConcurrentUpgradedConnections = options.Value.ConnectionsMax;
        });
        return services;
    }

    /// <summary>What the interfaces need, and nothing that limits the rest of an application that they are a part of.</summary>
    internal static OptionsBuilder<HttpInterfaceOptions> AddInterfaces(this IServiceCollection services)
    {
        services.AddOptions<SocketTransportOptions>().Configure(sockets => sockets.CreateBoundListenSocket = ListeningSocket.Bind);
        return services.AddInterfaceServices();
    }

    /// <summary>The same without a change of the web server's connections.</summary>
    internal static OptionsBuilder<HttpInterfaceOptions> AddInterfaceServices(this IServiceCollection services)
    {
        services.AddSingleton<AccessRefusals>();
        services.AddSingleton(provider => new WatchQuota(provider.GetService<TimeProvider>()));
        services.AddSingleton(provider => new RequestQuota(provider.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value.RequestsPerSecondMax));
        services.AddSingleton(provider => new LastingRequests(provider.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value.ConnectionsMax));
        return services.AddOptions<HttpInterfaceOptions>();
    }

    /// <summary>
    /// To be first in the pipeline: answers every exception with a code, and refuses unknown hosts and foreign origins.
    /// </summary>
    public static void UseCoordinatorGuards(this IApplicationBuilder app)
    {
        ArgumentNullException.ThrowIfNull(app);
        ILogger logger = InterfaceServices.LoggerOf(app);
        ExceptionMiddleware exceptions = new(logger);
        HttpInterfaceOptions options = InterfaceServices.OptionsOf(app);
        AllowedOrigins origins = new(options);
        HostAndOriginGuard guard = new(options, origins, logger);
        CrossOrigin crossOrigin = new(origins);
        // Branches that are made from here on know it too.
        app.Properties[nameof(HostAndOriginGuard)] = true;
        app.Use(next => context => exceptions.InvokeAsync(context, next));
        app.Use(next => context =>
        {
            crossOrigin.AddHeaders(context);
            return guard.Check(context) is { } refusal ? Problems.WriteAsync(context, refusal)
                : crossOrigin.IsPreflight(context) ? CrossOrigin.AnswerPreflightAsync(context)
                : next(context);
        });
    }

    /// <summary>
    /// To stand behind <see cref="UseCoordinatorGuards"/> and before the interfaces: finds out who calls, by an access token or what
    /// else the options allow. An application that authenticates by itself, in front of this, needs it only for tokens.
    /// </summary>
    public static void UseCoordinatorAuthentication(this IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways)
    {
        ArgumentNullException.ThrowIfNull(app);
        ArgumentNullException.ThrowIfNull(gateways);
        Authenticate(app, gateways, believesApplication: false);
    }

    /// <summary>
    /// Called by each interface, for what an application may have forgotten. Where the options require authentication, it is there also
    /// when nobody has called <see cref="UseCoordinatorAuthentication"/>; an application that authenticates by itself goes on doing so.
    /// Without <see cref="UseCoordinatorGuards"/> it is only warned: nobody may have said by which names it is called.
    /// </summary>
    internal static void AddWhatIsMissing(this IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways)
    {
        if (app.Properties.TryAdd(nameof(HostAndOriginGuard), true))
            InterfaceServices.LoggerOf(app).GuardsMissing();
        if (InterfaceServices.OptionsOf(app).RequireAuthentication && !app.Properties.ContainsKey(nameof(Authenticator)))
            Authenticate(app, gateways, believesApplication: true);
    }

    private static void Authenticate(IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways, bool believesApplication)
    {
        TimeProvider time = InterfaceServices.TimeOf(app);
        HttpInterfaceOptions options = InterfaceServices.OptionsOf(app);
        if (options.RequireAuthentication && string.IsNullOrWhiteSpace(options.OperatorToken))
            InterfaceServices.LoggerOf(app).OperatorMissing();
        Authenticator authenticator = new(
            options, new AccessTokenCache(gateways[0], time), InterfaceServices.RefusalsOf(app), time, believesApplication);
        app.Use(next => context => authenticator.InvokeAsync(context, next));
        app.Properties[nameof(Authenticator)] = true;
    }

    /// <summary>To be the last of the pipeline as long as there are no groups: says that the silo is starting.</summary>
    internal static void MapStarting(this IApplicationBuilder app) => app.Run(
        context => ConsolePage.Serves(context) ? ConsolePage.ServeAsync(context) : StartingAnswer.WriteAsync(context));

    /// <summary>
    /// To be the last of the pipeline, or of a branch below a path: answers every request. Browsers get the console at its root.
    /// </summary>
    public static void MapCoordinatorHttp(this IApplicationBuilder app, GroupGateway gateway) =>
        MapCoordinatorHttp(app, [gateway]);

    /// <param name="gateways">One gateway for each group of the cluster, in the order of their numbers.</param>
    public static void MapCoordinatorHttp(this IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways)
    {
        ArgumentNullException.ThrowIfNull(app);
        AddWhatIsMissing(app, gateways);
        HttpInterfaceOptions options = InterfaceServices.OptionsOf(app);
        ILogger logger = InterfaceServices.LoggerOf(app);
        AccessRefusals refusals = InterfaceServices.RefusalsOf(app);
        CheckedGateway checkedGateway = InterfaceServices.GatewayOf(app, gateways);
        EventStreams streams = new(checkedGateway, options, InterfaceServices.TimeOf(app), logger, InterfaceServices.StoppingOf(app));
        SnapshotSender snapshots = new(options, InterfaceServices.TimeOf(app), logger);
        HttpRouter router = new(checkedGateway, options, streams, snapshots, refusals);
        // No ASP.NET routing: the router reads the raw target itself.
        app.Run(context =>
        {
            // Of this request alone: an application may take larger ones elsewhere.
            if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } body)
                body.MaxRequestBodySize = HttpInterfaceOptions.BodyBytesMax;
            return ConsolePage.Serves(context) ? ConsolePage.ServeAsync(context) : router.RouteAsync(context);
        });
    }
}
