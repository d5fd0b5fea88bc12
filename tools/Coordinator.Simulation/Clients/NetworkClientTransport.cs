using Coordinator.Contracts;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Network;

namespace Coordinator.Simulation.Clients;

/// <summary>Connects a client to the silos through the simulated network.</summary>
internal sealed class NetworkClientTransport(SimulatedWorld world, int client, Prng random) : IClientTransport
{
    private SimulatedStream? _stream;
    private SimulatedSiloConnection? _connection;

    public void Connect(string endpoint, Action connected, Action<ServerFrame> received, Action closed)
    {
        _connection = null;
        _stream = SimulatedSiloConnector.Connect(
            world, random, client, SiloAddress.PeerAt(endpoint),
            connected: (stream, connection) =>
            {
                if (_stream == stream)
                    _connection = connection;
                connected();
            },
            received, closed);
    }

    public void Send(ClientFrame frame)
    {
        if (_connection is { } connection)
            _stream?.ToSilo(() => connection.Receive(frame));
    }

    public void Disconnect()
    {
        _stream?.Break();
        _stream = null;
    }
}
