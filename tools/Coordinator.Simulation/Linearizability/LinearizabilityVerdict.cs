namespace Coordinator.Simulation.Linearizability;

/// <summary>The result of checking a history. Only <see cref="Linearizable"/> counts as success.</summary>
internal enum LinearizabilityVerdict
{
    Linearizable,

    /// <summary>No order of the operations explains what the clients observed.</summary>
    NotLinearizable,

    /// <summary>The step budget was exhausted. Tests treat this as a failure, because nothing was proven.</summary>
    Undecided,
}
