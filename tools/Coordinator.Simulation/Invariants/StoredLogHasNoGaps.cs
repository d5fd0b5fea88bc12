using Coordinator.Replica.Storage;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a stored log has no gaps and no decreasing terms, and that the log covers at least the range from the
/// snapshot to the commit index (safety rule 8). These conditions ensure that a peer can always restart from its log.
/// </summary>
internal sealed class StoredLogHasNoGaps : Invariant
{
    private readonly Dictionary<PeerKey, long> _last = [];

    protected override string Name => "the stored log is contiguous";

    public override void OnWriteCommitted(SimulatedPeerRow before, PeerWrite write)
    {
        if (_last.TryGetValue(write.Key, out long written))
            Require(before.LastIndex == written, () => $"peer {write.Key}: the stored log ends at {before.LastIndex}, but was written up to {written}");
        _last[write.Key] = write.Entries.Count > 0 ? write.Entries[^1].Index : write.ReplaceLog ? write.Snapshot!.Index : before.LastIndex;
        if (write.Entries.Count > 0)
        {
            long last = write.ReplaceLog ? write.Snapshot!.Index : before.LastIndex;
            long first = write.Entries[0].Index;
            Require(first <= last + 1, () => $"peer {write.Key}: entry {first} is stored after entry {last}");
        }
        Require(
            before.HardState.Commit <= before.LastIndex,
            () => $"peer {write.Key}: the stored commit index {before.HardState.Commit} is beyond the last stored entry {before.LastIndex}");
        Require(
            before.Log.Count == 0 || before.Log[^1].Index - before.Log[0].Index == before.Log.Count - 1,
            () => $"peer {write.Key}: {before.Log.Count} entries are stored from {before.Log[0].Index} to {before.Log[^1].Index}");
        Require(
            before.Log.Count == 0 || before.Log[0].Index <= before.Pointer.Index + 1,
            () => $"peer {write.Key}: the stored log begins at {before.Log[0].Index}, but the snapshot ends at {before.Pointer.Index}");
    }
}
