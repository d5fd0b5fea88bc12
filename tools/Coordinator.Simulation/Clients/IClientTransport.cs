using Coordinator.Contracts;

namespace Coordinator.Simulation.Clients;

/// <summary>The connection of a client state machine. At most one connection is open at a time.</summary>
internal interface IClientTransport
{
    /// <summary>Opens a connection. The callbacks run in later events.</summary>
    /// <param name="closed">Called when the connection closes or cannot be established.</param>
    void Connect(string endpoint, Action connected, Action<ServerFrame> received, Action closed);

    void Send(ClientFrame frame);

    void Disconnect();
}
