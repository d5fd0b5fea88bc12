using Coordinator.Contracts;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Rollouts;

namespace Coordinator.Simulation.Work;

/// <summary>Withholds the events of a connection while the client's process is paused.</summary>
internal sealed class PausableClientTransport(IClientTransport inner, VirtualTimeAsyncRunner process) : IClientTransport
{
    public void Connect(string endpoint, Action connected, Action<ServerFrame> received, Action closed) => inner.Connect(
        endpoint, () => process.Schedule(0, connected), frame => process.Schedule(0, () => received(frame)), () => process.Schedule(0, closed));

    public void Send(ClientFrame frame) => inner.Send(frame);

    public void Disconnect() => inner.Disconnect();
}
