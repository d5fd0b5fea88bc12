using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>What begins with an activation and ends with it: Raft, and all that follows the peer's storage.</summary>
internal sealed class Activation
{
    /// <param name="state">Stays from one activation to the next (rule 4).</param>
    /// <param name="number">Of the activations of this replica.</param>
    /// <param name="snapshotToSend">Asked for at the moment when Raft has to send one.</param>
    public Activation(
        ReplicaOptions options, LoadedPeer loaded, CoordinationState state, AppliedTerms appliedTerms, Sightings sightings, ulong number,
        Func<Snapshot> snapshotToSend)
    {
        long applied = AppliedInLog(loaded, state.AppliedIndex, appliedTerms);
        HardState hardState = loaded.HardState with { Commit = Math.Max(loaded.HardState.Commit, applied) };
        SnapshotPointer pointer = loaded.Snapshot.Pointer;
        // The state may have applied a membership change since: whoever is sent the snapshot applies that by itself.
        ConfState members = CoordinationState.ReadMembership(loaded.Snapshot.Data).ConfState;
        var snapshot = new Snapshot(pointer.Index, pointer.Term, members, default);
        Mirror = MemoryStorage.Load(hardState, state.Membership.ConfState, snapshot, loaded.Entries.ToArray());
        Raft = new RawNode(new RaftOptions
        {
            Id = loaded.Key.Peer,
            Storage = new ReplicaLog(Mirror, snapshotToSend),
            ElectionTicks = options.ElectionTicks,
            HeartbeatTicks = options.HeartbeatTicks,
            Applied = applied,
            AsyncStorageWrites = true,
            ApplyBeforeOwnWrite = true,
            MaxMessageBytes = options.MessageBytesMax,
            MaxInflightMessages = options.InflightMessagesMax,
            MaxInflightBytes = options.InflightBytesMax,
            MaxUncommittedBytes = options.UncommittedBytesMax,
            CheckQuorum = true,
            PreVote = true,
            ReadOnlyOption = ReadOnlyOption.Safe,
            DisableProposalForwarding = true,
            StepDownOnRemoval = true,
            Seed = unchecked(options.Seed + (0x9E3779B97F4A7C15 * number)),
        });
        Writes = new WritePipeline(loaded, Mirror, sightings, options);
        // The bytes are in the state and the mirror now; kept here they would be there twice.
        Stored = loaded with { Entries = [], Snapshot = loaded.Snapshot with { Data = default } };
        Snapshots = new SnapshotPlanner(options, pointer, loaded.Epoch, state.AppliedIndex);
    }

    /// <summary>As it was loaded, without its entries and its snapshot's data.</summary>
    public LoadedPeer Stored { get; }

    /// <summary>The durable log.</summary>
    public MemoryStorage Mirror { get; }

    public RawNode Raft { get; }

    public WritePipeline Writes { get; }

    public SnapshotPlanner Snapshots { get; }

    /// <summary>
    /// How far the stored log is known to be what the state has applied. The state may be ahead of it, where the others
    /// committed an entry before the own write of it came through; and the log may still hold a tail that this write was
    /// to replace, which must not be taken for committed.
    /// </summary>
    private static long AppliedInLog(LoadedPeer loaded, long appliedIndex, AppliedTerms appliedTerms)
    {
        long pointer = loaded.Snapshot.Pointer.Index;
        if (loaded.Entries.Count == 0)
            return pointer;
        long first = loaded.Entries[0].Index;
        long index = Math.Min(appliedIndex, loaded.Entries[^1].Index);
        // Where index and term agree, so does everything before (Raft §5.3); what is stored as committed is.
        while (index > Math.Max(pointer, loaded.HardState.Commit) && IsToBeReplaced(loaded.Entries[(int)(index - first)], appliedTerms))
            index--;
        return Math.Max(index, pointer);
    }

    private static bool IsToBeReplaced(in Entry entry, AppliedTerms appliedTerms) => entry.Term != appliedTerms.At(entry.Index);
}
