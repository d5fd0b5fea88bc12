using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Clients;

/// <summary>
/// An application that uses the cluster. It acts only on the responses that it has received and on its own clock.
/// </summary>
internal abstract class SimulatedClient(int number, NodeClock clock)
{
    public int Number { get; } = number;

    public NodeClock Clock { get; } = clock;

    /// <summary>Whether the client has no open requests and has ended its session.</summary>
    public abstract bool IsIdle { get; }

    public abstract void Start();

    /// <summary>Stops starting new work, but keeps the client's current grants.</summary>
    public abstract void StopNewWork();

    /// <summary>Stops starting new work, releases all grants and ends the session.</summary>
    public abstract void Drain();

    /// <summary>Simulates a killed process. Its replacement starts without any state.</summary>
    public abstract void Kill();

    public abstract string Describe();
}
