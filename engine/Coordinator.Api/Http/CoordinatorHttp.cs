using Coordinator.Api.Access;
using Coordinator.Api.Http.Events;
using Coordinator.Api.Http.Requests;
using Coordinator.Api.Http.Responses;
using Coordinator.Peers.Gateway;
using Coordinator.Silo.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace Coordinator.Api.Http;

/// <summary>
/// Provides extension methods that add the Coordinator HTTP interface to an ASP.NET Core application.
/// </summary>
internal static class CoordinatorHttp
{
    /// <summary>
    /// Registers the services and options of the HTTP and WebSocket interfaces, and sets Kestrel's connection limits to
    /// match the options. It also configures the listening sockets, so that connections to unreachable clients are
    /// closed promptly.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">An optional delegate that configures the options.</param>
    /// <returns>The service collection, for chaining.</returns>
    public static IServiceCollection AddCoordinatorHttp(
        this IServiceCollection services, Action<HttpInterfaceOptions>? configure = null)
    {
        services.AddInterfaces().Configure(options => configure?.Invoke(options));
        services.AddOptions<KestrelServerOptions>().Configure<IOptions<HttpInterfaceOptions>>((server, options) =>
        {
            server.AddServerHeader = false;
            server.Limits.MaxConcurrentConnections = options.Value.ConnectionsMax;
        });
        return services;
    }

    /// <summary>
    /// Registers the services and socket options of the HTTP and WebSocket interfaces. It does not change Kestrel's
    /// limits, which would affect the rest of the hosting application.
    /// </summary>
    internal static OptionsBuilder<HttpInterfaceOptions> AddInterfaces(this IServiceCollection services)
    {
        services.AddOptions<SocketTransportOptions>().Configure(sockets => sockets.CreateBoundListenSocket = ListeningSocketFactory.Bind);
        return services.AddInterfaceServices();
    }

    /// <summary>
    /// Registers the services of the HTTP and WebSocket interfaces without changing the web server's socket options.
    /// </summary>
    internal static OptionsBuilder<HttpInterfaceOptions> AddInterfaceServices(this IServiceCollection services)
    {
        services.AddSingleton<AccessRejectionTracker>();
        services.AddSingleton(provider => new WatchQuotaEnforcer(provider.GetService<TimeProvider>()));
        services.AddSingleton(provider => new RequestRateLimiter(provider.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value.RequestsPerSecondMax));
        services.AddSingleton(provider => new LongRunningRequestLimiter(provider.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value));
        return services.AddOptions<HttpInterfaceOptions>()
            .PostConfigure<IServiceProvider>((options, provider) => options.Secrets.Bind(provider.GetService<IConfiguration>()));
    }

    /// <summary>
    /// Adds middleware that converts exceptions to error responses and rejects unknown hosts and foreign origins. Add
    /// it first in the pipeline.
    /// </summary>
    /// <param name="app">The application builder.</param>
    public static void UseCoordinatorGuards(this IApplicationBuilder app)
    {
        ArgumentNullException.ThrowIfNull(app);
        ILogger logger = ClientApiServiceResolver.LoggerOf(app);
        ExceptionMiddleware exceptions = new(logger);
        HttpInterfaceOptions options = ClientApiServiceResolver.OptionsOf(app);
        AllowedOrigins origins = new(options);
        HostAndOriginGuard guard = new(options, origins, logger);
        CorsHandler corsHandler = new(origins);
        // Record that this middleware was added. Pipeline branches that are created later inherit the property.
        app.Properties[nameof(HostAndOriginGuard)] = true;
        app.Use(next => context => exceptions.InvokeAsync(context, next));
        app.Use(next => context =>
        {
            corsHandler.AddHeaders(context);
            return guard.Check(context) is { } rejection ? ProblemDetailsWriter.WriteAsync(context, rejection)
                : corsHandler.IsPreflight(context) ? CorsHandler.RespondToPreflightAsync(context)
                : next(context);
        });
    }

    /// <summary>
    /// Adds middleware that authenticates callers by access token or by another method that the options allow.
    /// </summary>
    /// <remarks>
    /// Add this middleware after <see cref="UseCoordinatorGuards"/> and before the HTTP and WebSocket interfaces. If
    /// the application authenticates callers earlier in the pipeline, this middleware is needed only to support access
    /// tokens.
    /// </remarks>
    /// <param name="app">The application builder.</param>
    /// <param name="gateways">One gateway per Raft group, ordered by group number.</param>
    public static void UseCoordinatorAuthentication(this IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways)
    {
        ArgumentNullException.ThrowIfNull(app);
        ArgumentNullException.ThrowIfNull(gateways);
        Authenticate(app, gateways, trustsApplication: false);
    }

    /// <summary>
    /// Adds the required middleware that the host has not added. The HTTP and WebSocket interfaces call this method
    /// when they are mapped.
    /// </summary>
    /// <remarks>
    /// If the options require authentication and <see cref="UseCoordinatorAuthentication"/> was not called, this method
    /// adds authentication middleware. That middleware also accepts users that the application has already
    /// authenticated.
    /// </remarks>
    internal static void EnsureRequiredMiddleware(this IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways)
    {
        if (!app.Properties.ContainsKey(nameof(HostAndOriginGuard)))
            app.UseCoordinatorGuards();
        if (ClientApiServiceResolver.OptionsOf(app).RequireAuthentication && !app.Properties.ContainsKey(nameof(Authenticator)))
            Authenticate(app, gateways, trustsApplication: true);
    }

    private static void Authenticate(IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways, bool trustsApplication)
    {
        TimeProvider time = ClientApiServiceResolver.TimeOf(app);
        HttpInterfaceOptions options = ClientApiServiceResolver.OptionsOf(app);
        if (options.RequireAuthentication && string.IsNullOrWhiteSpace(options.OperatorToken))
            ClientApiServiceResolver.LoggerOf(app).OperatorMissing();
        Authenticator authenticator = new(
            options, new AccessTokenCache(gateways[0], time), ClientApiServiceResolver.RejectionsOf(app), StaticPages.Of(app), time, trustsApplication);
        app.Use(next => context => authenticator.InvokeAsync(context, next));
        app.Properties[nameof(Authenticator)] = true;
    }

    /// <summary>
    /// Adds terminal middleware that reports that the silo is starting. It is used until the groups are available.
    /// </summary>
    internal static void MapStarting(this IApplicationBuilder app)
    {
        StaticPages pages = StaticPages.Of(app);
        app.Run(context => pages.Serves(context) ? pages.ServeAsync(context) : ServerStartingResponseWriter.WriteAsync(context));
    }

    /// <summary>
    /// Adds the HTTP interface as the terminal middleware of the pipeline or of a branch. It also serves the host's
    /// <see cref="StaticPages"/>.
    /// </summary>
    /// <param name="app">The application builder.</param>
    /// <param name="gateway">The gateway of the cluster's only Raft group.</param>
    public static void MapCoordinatorHttp(this IApplicationBuilder app, GroupGateway gateway) =>
        MapCoordinatorHttp(app, [gateway]);

    /// <summary>
    /// Adds the HTTP interface as the terminal middleware of the pipeline or of a branch. It also serves the host's
    /// <see cref="StaticPages"/>.
    /// </summary>
    /// <param name="app">The application builder.</param>
    /// <param name="gateways">One gateway per Raft group, ordered by group number.</param>
    public static void MapCoordinatorHttp(this IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways)
    {
        ArgumentNullException.ThrowIfNull(app);
        EnsureRequiredMiddleware(app, gateways);
        HttpInterfaceOptions options = ClientApiServiceResolver.OptionsOf(app);
        ILogger logger = ClientApiServiceResolver.LoggerOf(app);
        AccessRejectionTracker rejections = ClientApiServiceResolver.RejectionsOf(app);
        ValidatingGateway validatingGateway = ClientApiServiceResolver.GatewayOf(app, gateways);
        EventStreamServer streams = new(validatingGateway, options, ClientApiServiceResolver.TimeOf(app), logger, ClientApiServiceResolver.StoppingOf(app));
        SnapshotResponseWriter snapshots = new(options, logger);
        HttpRouter router = new(validatingGateway, options, streams, snapshots, rejections);
        StaticPages pages = StaticPages.Of(app);
        // ASP.NET Core routing is not used, because the router parses the raw request target.
        app.Run(context =>
        {
            // Set the body size limit for this request only, because the hosting application may accept larger bodies
            // on its other routes.
            if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } body)
                body.MaxRequestBodySize = HttpInterfaceOptions.MaxBodyBytes;
            return pages.Serves(context) ? pages.ServeAsync(context) : router.RouteAsync(context);
        });
    }
}
