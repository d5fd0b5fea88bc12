using System.Net.WebSockets;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Silo.Access;
using Coordinator.Silo.Http;
using Coordinator.Silo.Orleans;
using Coordinator.Silo.Wire;

namespace Coordinator.InApplication;

/// <summary>
/// A client's connection to a silo of its own process. It needs no other silo: a grain that carried it would be looked for in the whole cluster, and
/// could be out of reach for seconds when another instance ends.
/// </summary>
internal static class OwnConnection
{
    /// <param name="gateways">One for each group, in the order of their numbers.</param>
    /// <param name="options">The secret keys and checked prefixes. The limits apply to remote clients only.</param>
    /// <param name="stopping">Cancelled when the silo stops: the client hears of it.</param>
    /// <returns>The client's end.</returns>
    public static WebSocket Open(IReadOnlyList<GroupGateway> gateways, HttpInterfaceOptions options, Guid clusterId, ILogger log, CancellationToken stopping)
    {
        GrainCallWebSocket socket = new();
        // Without the context of the call that happened to need a connection.
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        _ = Task.Run(() => ServeAsync(socket, new CheckedGateway(gateways, options, log), clusterId, log, stopping), CancellationToken.None);
        return new OwnSocket(socket);
    }

    private static async Task ServeAsync(
        GrainCallWebSocket socket, CheckedGateway gateway, Guid clusterId, ILogger log, CancellationToken stopping)
    {
        string id = Guid.NewGuid().ToString();
        Welcome welcome = new()
        {
            ClusterId = clusterId.ToString(),
            Groups = gateway.Groups,
            SiloId = id,
            ProtocolVersion = Limits.ProtocolVersion,
        };
        WireSettings settings = new(gateway, welcome, new HttpInterfaceOptions(), TimeProvider.System, log);
        try
        {
            using WireConnection connection = new(socket, settings, id, Caller.Orleans);
            await connection.RunAsync(stopping);
        }
        catch (Exception e)
        {
            log.WireFailed(e, id);
        }
        finally
        {
            socket.Abort();
        }
    }
}
