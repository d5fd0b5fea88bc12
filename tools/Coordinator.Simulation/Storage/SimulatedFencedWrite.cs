using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Simulation.Storage;

/// <summary>
/// Models the SQL statement that writes a peer's data: the conditions that it checks on the peer's locked row, and the
/// changes that it then applies (safety rules 3 and 8).
/// </summary>
internal static class SimulatedFencedWrite
{
    public static bool Admits(SimulatedPeerRow row, PeerWrite write) =>
        row.Epoch == write.Epoch
        && row.WriteSeq == write.WriteSeq - 1
        && AdmitsHardState(row, write)
        && AdmitsLog(row, write);

    public static void Apply(SimulatedPeerRow row, PeerWrite write, PlantedStorageBugs plants)
    {
        List<Entry> tail = plants.KeepsConflictingTail && !write.ReplaceLog && write.Entries.Count > 0
            ? row.Log.FindAll(entry => entry.Index > write.Entries[^1].Index)
            : [];
        row.Apply(write);
        row.Log.AddRange(tail);
    }

    private static bool AdmitsHardState(SimulatedPeerRow row, PeerWrite write)
    {
        HardState old = row.HardState;
        HardState wanted = write.HardState;
        return (old.Term < wanted.Term || (old.Term == wanted.Term && (old.Vote.IsNone || old.Vote == wanted.Vote)))
            && old.Commit <= wanted.Commit
            && wanted.Commit <= LastAfter(row, write);
    }

    private static bool AdmitsLog(SimulatedPeerRow row, PeerWrite write)
    {
        if (!write.ReplaceLog && write.Entries.Count > 0
            && (write.Entries[0].Index <= row.HardState.Commit || write.Entries[0].Index > row.LastIndex + 1))
        {
            return false;
        }

        long pointerAfter = write.Snapshot?.Index ?? row.Pointer.Index;
        return (write.Snapshot is not { } pointer
                || (pointer.Index >= row.Pointer.Index && pointer.Index <= LastAfter(row, write)))
            && write.CompactThrough <= pointerAfter;
    }

    private static long LastAfter(SimulatedPeerRow row, PeerWrite write) =>
        write.Entries.Count > 0 ? write.Entries[^1].Index
        : write.ReplaceLog ? write.Snapshot!.Index
        : row.LastIndex;
}
