namespace Coordinator.Replica.State;

/// <summary>
/// A part of the state of which there can be very much. Nobody waits for all of it: a comparison takes a hash that was kept up to date, and a
/// snapshot is written of it later, by another thread.
/// </summary>
internal interface ILargeList
{
    ulong Hash { get; }

    /// <summary>Each writes a piece of what is there now, in order, whatever is added or goes meanwhile.</summary>
    IReadOnlyList<Action<SnapshotWriter>> Share();
}
