using System.ComponentModel;
using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// The work that the host must perform after a turn. The items can be processed in any order, but before those of a
/// later turn. The instance is reused, so the host must finish with it before the next turn begins.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ReplicaEffects
{
    /// <summary>The messages for other peers. Delivery is best effort.</summary>
    public List<Envelope> Send { get; } = [];

    /// <summary>A write to start. Report its outcome through <see cref="ReplicaMachine.WriteEnded"/>.</summary>
    public PeerWrite? Persist { get; internal set; }

    /// <summary>
    /// The activation for which to read the epoch from the peer's row (rule 6), or <see langword="null"/> if no read is
    /// needed. Report the result through <see cref="ReplicaMachine.EpochRead"/>.
    /// </summary>
    public long? ReadEpoch { get; internal set; }

    /// <summary>
    /// Snapshot chunks to write without the fence. Report completion through
    /// <see cref="ReplicaMachine.SnapshotWritten(long, long, long?)"/>.
    /// </summary>
    public SnapshotBytes? WriteSnapshot { get; internal set; }

    /// <summary>
    /// A request for a conditional reactivation (rule 4), to be retried while the database is unavailable. Report the
    /// outcome through <see cref="ReplicaMachine.Reactivated"/> or <see cref="ReplicaMachine.Halt"/>.
    /// </summary>
    public ReactivationRequest? Reactivate { get; internal set; }

    /// <summary>
    /// The new contents of the durability marker. Only one write is in flight at a time. Report completion through
    /// <see cref="ReplicaMachine.WitnessRecorded"/>.
    /// </summary>
    public StorageWitness? RecordWitness { get; internal set; }

    /// <summary>The reason for an alarm, if this turn found that the replica's storage was rolled back.</summary>
    public string? WentBack { get; internal set; }

    /// <summary>The snapshot that is now current. The chunks of older snapshots can be deleted.</summary>
    public SnapshotPointer? SnapshotInForce { get; internal set; }

    public List<(CommandTicket Ticket, CommandAnswer Answer)> Completed { get; } = [];

    /// <summary>
    /// The acquires that are now queued, each with the log index that identifies its wait. Their final results follow
    /// later.
    /// </summary>
    public List<(CommandTicket Ticket, long WaitIndex)> Queued { get; } = [];

    public List<(QueryTicket Ticket, QueryAnswer Answer)> Answered { get; } = [];

    /// <summary>
    /// The completed watches, in submission order. Several watches can share a page, so pages must not be modified.
    /// </summary>
    public List<(WatchTicket Ticket, WatchPage Page)> WatchesAnswered { get; } = [];

    public List<(SaveTicket Ticket, SaveOutcome Outcome)> Saved { get; } = [];

    public List<(KeepAliveTicket Ticket, KeepAliveAnswer Answer)> KeptAlive { get; } = [];

    public List<EndedSession> SessionsEnded { get; } = [];

    /// <summary>Warnings that the host only logs.</summary>
    public List<ReplicaWarning> Warnings { get; } = [];

    /// <summary>
    /// An index that a caller has seen but the group does not have, or 0 if there is none. It raises an alarm (rule
    /// 23).
    /// </summary>
    public long WitnessedIndex { get; internal set; }

    /// <summary>Whether the leader or this replica's role changed.</summary>
    public bool LeadershipChanged { get; internal set; }

    /// <summary>Whether this replica went out of service in this turn. Its status contains the reason.</summary>
    public bool Halted { get; internal set; }

    /// <summary>Discards all effects that the database or another peer would observe.</summary>
    internal void DropWork()
    {
        Send.Clear();
        Persist = null;
        ReadEpoch = null;
        WriteSnapshot = null;
        Reactivate = null;
        SnapshotInForce = null;
    }

    internal void Clear()
    {
        DropWork();
        Completed.Clear();
        Queued.Clear();
        Answered.Clear();
        WatchesAnswered.Clear();
        Saved.Clear();
        KeptAlive.Clear();
        SessionsEnded.Clear();
        Warnings.Clear();
        LeadershipChanged = false;
        WitnessedIndex = 0;
        RecordWitness = null;
        WentBack = null;
        Halted = false;
    }
}

/// <summary>A request to reactivate a peer.</summary>
/// <param name="Epoch">The epoch of the activation whose write has an unknown outcome.</param>
/// <param name="AcknowledgedWriteSeq">The last acknowledged write. A row with a lower number was rolled back.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ReactivationRequest(long Epoch, long AcknowledgedWriteSeq);
