using System.Net.WebSockets;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;
using Coordinator.Server.Orleans;
using Coordinator.Server.Wire;
using Coordinator.Silo.Http;

namespace Coordinator.Server.Instances;

/// <summary>
/// A client's connection to the silo in its own process. It does not use a grain, which would depend on the cluster's
/// directory and could be unreachable for seconds after another instance exits.
/// </summary>
internal static class OwnConnection
{
    /// <summary>Opens a connection.</summary>
    /// <param name="gateways">One gateway per group, ordered by group number.</param>
    /// <param name="options">The secret keys and checked prefixes. The limits apply to remote clients only.</param>
    /// <param name="stopping">Canceled when the silo stops, which notifies the client.</param>
    /// <returns>The client's end of the connection.</returns>
    public static WebSocket Open(IReadOnlyList<GroupGateway> gateways, HttpInterfaceOptions options, Guid clusterId, ILogger log, CancellationToken stopping)
    {
        GrainCallWebSocket socket = new();
        // Do not capture the execution context of the call that happened to open the connection.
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
