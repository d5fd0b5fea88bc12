using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Network;

namespace Coordinator.Simulation.Clients;

/// <summary>Opens the connections that the client library requests.</summary>
internal static class SimulatedSiloConnector
{
    /// <summary>Opens a connection.</summary>
    /// <param name="closed">Called when the connection closes or cannot be established.</param>
    public static SimulatedStream Connect(
        SimulatedWorld world, Prng random, int client, PeerId to, Action<SimulatedStream, SimulatedSiloConnection> connected,
        Action<ServerFrame> received, Action closed)
    {
        SimulatedPeer? peer = world.PeerOf(to);
        SimulatedSiloConnection? connection = null;
        var stream = new SimulatedStream(
            world.Network, world.Events, random, world.PlaceOfClient(client), (int)to.Value - 1, closed, () => connection?.Close());
        stream.ToSilo(() =>
        {
            if (world.Network.IsRejected(world.PlaceOfClient(client), (int)to.Value - 1))
            {
                world.Coverage.Count(CoverageEvent.ConnectionRefused);
                stream.Reject();
                return;
            }
            if (peer?.Reached(forRead: random.Chance(0.5)) is not { } process)
            {
                stream.Break();
                return;
            }
            connection = new SimulatedSiloConnection(process, stream, world.Events, random.Fork(), received);
            process.Accept(connection);
            stream.ToClient(() => connected(stream, connection));
        });
        return stream;
    }
}
