namespace Coordinator.Simulation.Instances;

/// <summary>The ways in which one instance can fail to run the peers.</summary>
internal enum PeerStartFault
{
    /// <summary>The start fails with an error that only an operator can fix.</summary>
    Rejected,

    /// <summary>The start fails with another error.</summary>
    Failed,

    /// <summary>The peers start, and stop immediately afterward.</summary>
    ShortRuns,
}
