namespace Coordinator.Simulation.Clients;

/// <summary>A client's current view of a session.</summary>
internal sealed record ClientSessionView(long Id, long TtlUs, SimulatedClient Client, Func<bool> IsAlive);
