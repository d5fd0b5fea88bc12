namespace Coordinator.Replica.State;

/// <summary>
/// A part of the state that can be very large, and that must not block the replica. State comparisons use an
/// incrementally maintained hash, and another thread writes the snapshot later.
/// </summary>
internal interface ILargeList
{
    ulong Hash { get; }

    /// <summary>
    /// Returns actions that write the current contents piece by piece, in order, regardless of later changes.
    /// </summary>
    IReadOnlyList<Action<SnapshotWriter>> Share();
}
