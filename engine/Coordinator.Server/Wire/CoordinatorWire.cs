using System.Net.WebSockets;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Silo.Access;
using Coordinator.Silo.Http;
using Coordinator.Silo.Telemetry;

namespace Coordinator.Silo.Wire;

/// <summary>Adds the native clients' interface to an ASP.NET application: frames on a WebSocket at /v1/connect.</summary>
public static class CoordinatorWire
{
    /// <summary>
    /// To stand after <see cref="CoordinatorHttp.UseCoordinatorGuards"/>, which refuses foreign origins, and before
    /// <see cref="CoordinatorHttp.MapCoordinatorHttp(IApplicationBuilder, IReadOnlyList{GroupGateway})"/>, which answers all that is left.
    /// </summary>
    public static void MapCoordinatorWire(this IApplicationBuilder app, GroupGateway gateway, Welcome welcome) =>
        MapCoordinatorWire(app, [gateway], welcome);

    /// <inheritdoc cref="MapCoordinatorWire(IApplicationBuilder, GroupGateway, Welcome)"/>
    /// <param name="gateways">One gateway for each group of the cluster, in the order of their numbers.</param>
    /// <param name="welcome">What each client is told of this silo; the protocol's version and the number of groups are filled in.</param>
    public static void MapCoordinatorWire(this IApplicationBuilder app, IReadOnlyList<GroupGateway> gateways, Welcome welcome)
    {
        ArgumentNullException.ThrowIfNull(app);
        ArgumentNullException.ThrowIfNull(welcome);
        app.AddWhatIsMissing(gateways);
        HttpInterfaceOptions options = InterfaceServices.OptionsOf(app);
        ILogger logger = InterfaceServices.LoggerOf(app);
        Welcome told = welcome.Clone();
        told.Groups = gateways.Count;
        told.ProtocolVersion = Limits.ProtocolVersion;
        WireSettings settings = new(InterfaceServices.GatewayOf(app, gateways), told, options, InterfaceServices.TimeOf(app), logger);
        CancellationToken stopping = InterfaceServices.StoppingOf(app);
        // Dead connections are found by pings, within the interval and the timeout.
        app.UseWebSockets(new WebSocketOptions
        {
            KeepAliveInterval = options.PingInterval,
            KeepAliveTimeout = options.PingTimeout,
        });
        app.Use(next => context => RequestTarget.Of(context).Segments is ["v1", "connect"]
            ? ConnectAsync(context, settings, stopping)
            : next(context));
    }

    private static async Task ConnectAsync(HttpContext context, WireSettings settings, CancellationToken stopping)
    {
        if (!context.WebSockets.IsWebSocketRequest)
        {
            context.Response.Headers.Upgrade = "websocket";
            // The server closes after an answer that has this header without "keep-alive".
            context.Response.Headers.Connection = "upgrade, close";
            await Problems.WriteAsync(context, ErrorCode.InvalidRequest,
                "This path is for WebSockets.", status: StatusCodes.Status426UpgradeRequired);
            return;
        }
        using WebSocket socket = await context.WebSockets.AcceptWebSocketAsync();
        HttpSpans.Leave();
        using WireConnection connection = new(socket, settings, context.Connection.Id, InterfaceServices.CallerOf(context));
        try
        {
            await connection.RunAsync(stopping);
            settings.Logger.WireEnded(context.Connection.Id);
        }
        catch (Exception e)
        {
            // Logged here: the answer has begun, and nobody above could tell it from a client that left.
            settings.Logger.WireFailed(e, context.Connection.Id);
        }
    }
}
