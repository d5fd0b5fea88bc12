using Coordinator.Raft.Log;

namespace Coordinator.Raft.Core;

/// <summary>Handles completion messages from the local storage and the local state machine.</summary>
internal sealed partial class RaftCore
{
    private void EntriesWritten(Message response)
    {
        if (response.Index != 0)
        {
            Log.Unstable.StableTo(new LogPosition(response.Index, response.LogTerm));
        }

        if (response.Snapshot is { } snapshot)
        {
            SnapshotWritten(snapshot);
        }
    }

    private void SnapshotWritten(Snapshot snapshot)
    {
        Log.Unstable.StableSnapshotTo(snapshot.Index);
        AppliedTo(snapshot.Index, bytes: 0);
    }

    private void EntriesApplied(EntrySlice entries)
    {
        if (!entries.IsEmpty)
        {
            AppliedTo(entries.Last.Index, EntrySizeCalculator.Encoded(entries.Span));
            _uncommitted.Remove(EntrySizeCalculator.Payload(entries.Span));
        }
    }

    private void AppliedTo(long index, long bytes)
    {
        long applied = Math.Max(index, Log.Applied);
        Log.AppliedTo(applied, bytes);
        LeaveJointIfDue();
    }
}
