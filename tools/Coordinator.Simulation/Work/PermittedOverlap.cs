namespace Coordinator.Simulation.Work;

/// <summary>The reasons for which safety rule 13 lets a grant pass on while its holder still works.</summary>
internal enum PermittedOverlap
{
    HolderDead,
    HolderPaused,
    HolderCutOff,

    /// <summary>Another process forced the release, released the grant for its holder, or closed the session.</summary>
    ForcedRelease,
    RevokedAccess,

    /// <summary>The group recovered from possible data loss, and the work outlasted the grace period.</summary>
    Recovery,
    MaxHold,
    MaxWindDown,
    UnrenewedLease,
    CollectedHandle,
    OwnHandover,
}
