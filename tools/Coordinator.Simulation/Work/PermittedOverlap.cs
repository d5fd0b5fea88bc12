namespace Coordinator.Simulation.Work;

/// <summary>The reasons for which safety rule 13 lets a grant pass on while its holder still works.</summary>
internal enum PermittedOverlap
{
    HolderDead,
    HolderPaused,
    HolderCutOff,

    /// <summary>Another process forced the release, released the grant for its holder, or closed the session.</summary>
    ForcedRelease,

    /// <summary>A third party handed over a leadership whose session was created below feature level 16.</summary>
    HandoverBelowLevel16,
    MaxHold,
    MaxWindDown,
    UnrenewedLease,
    CollectedHandle,
    OwnHandover,
}
