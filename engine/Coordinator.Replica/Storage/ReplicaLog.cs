using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Raft's view of a peer's storage. It consists of an in-memory copy of the durable log, and a snapshot that is taken
/// on demand when one must be sent.
/// </summary>
/// <remarks>
/// The stored snapshot is not used, because it would have to stay in memory in addition to the state, and may not list
/// a member that joined later.
/// </remarks>
internal sealed class ReplicaLog(MemoryStorage mirror, Func<Snapshot> take) : IRaftStorage
{
    public long FirstIndex => mirror.FirstIndex;

    public long LastIndex => mirror.LastIndex;

    public (HardState HardState, ConfState ConfState) InitialState() => mirror.InitialState();

    public EntrySlice Entries(long lo, long hi, long maxBytes) => mirror.Entries(lo, hi, maxBytes);

    public Term? TermAt(long index) => mirror.TermAt(index);

    public Snapshot? Snapshot() => take();
}
