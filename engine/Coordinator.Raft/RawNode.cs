using Coordinator.Raft.Core;

namespace Coordinator.Raft;

/// <summary>
/// One peer of a Raft group, implemented as a synchronous state machine. Each call updates the state and accumulates
/// work, which <see cref="Ready"/> returns.
/// </summary>
/// <remarks>
/// This type is not thread-safe. It is deterministic, so the same options, storage and calls produce the same output.
/// </remarks>
public sealed partial class RawNode
{
    private const long SliceBytes = 1024 * 1024;

    private readonly RaftCore _core;
    private readonly bool _async;

    /// <summary>Creates a follower from the contents of its storage.</summary>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    /// <exception cref="RaftInvariantException">The stored state is inconsistent.</exception>
    public RawNode(RaftOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _core = new RaftCore(options);
        _async = options.AsyncStorageWrites;
        _lastSoftState = _core.SoftState;
        _lastHardState = _core.HardState;
    }

    public PeerId Id => _core.Id;

    public Term Term => _core.Term;

    /// <summary>The candidate that this peer voted for in the current term.</summary>
    public PeerId Vote => _core.Vote;

    /// <summary>The leader of the current term, if it is known.</summary>
    public PeerId Leader => _core.Leader;

    public RaftState State => _core.State;

    public bool IsLeader => _core.State == RaftState.Leader;

    /// <summary>
    /// Returns the term of an entry, whether or not the entry is stored yet. Returns <see langword="null"/> if the
    /// index is outside [FirstIndex - 1, LastIndex].
    /// </summary>
    public Term? TermAt(long index) => _core.Log.TryGetTerm(index, out Term term) ? term : null;

    /// <summary>
    /// Returns the entries from <paramref name="lo"/> up to but excluding <paramref name="hi"/>, including entries that
    /// are not stored yet. The result can be shorter than the range, but contains at least one entry.
    /// </summary>
    public EntrySlice Entries(long lo, long hi) => _core.Log.Slice(lo, hi, SliceBytes);

    public long CommitIndex => _core.Log.Committed;

    public long AppliedIndex => _core.Log.Applied;

    public long FirstIndex => _core.Log.FirstIndex;

    /// <summary>Whether a snapshot from the leader has been received but not yet stored.</summary>
    public bool HasUnstoredSnapshot => _core.Log.Unstable.Snapshot is not null;

    public long LastIndex => _core.Log.LastIndex;

    public Term LastTerm => _core.Log.Last.Term;

    /// <summary>
    /// Whether an entry of the current term is committed. Until then, a leader does not know the true commit index.
    /// </summary>
    public bool CommittedInCurrentTerm => _core.CommittedInCurrentTerm;

    /// <summary>
    /// The target of the current leadership transfer, or <see cref="PeerId.None"/> if no transfer is in progress.
    /// </summary>
    public PeerId LeadTransferee => _core.LeadTransferee;

    public Configuration Configuration => _core.Configuration;

    internal ElectionTimer ElectionTimer => _core.ElectionTimer;

    /// <summary>Advances the logical clock by one tick.</summary>
    public void Tick() => _core.Tick();

    /// <summary>
    /// Restarts the election timeout and the quorum check. An idle group receives no ticks, so call this method first
    /// when the group becomes active again.
    /// </summary>
    public void Wake() => _core.Wake();

    /// <summary>
    /// Whether this peer is a leader with nothing to send. This means that every peer has the leader's complete log,
    /// all entries are committed and applied, and no read, leadership transfer or joint configuration is in progress.
    /// </summary>
    public bool IsLeaderAtRest => _core.IsLeaderIdle && !HasReady;

    /// <summary>Starts an election, unless this peer is already the leader or is not eligible.</summary>
    public void Campaign() => _core.Step(new Message { Type = MessageType.Hup, From = Id });

    /// <summary>Appends an entry, or forwards it to the leader.</summary>
    /// <param name="stamp">An application timestamp that is stored with the payload.</param>
    public ProposalResult Propose(ReadOnlyMemory<byte> data, long stamp = 0) =>
        _core.Propose([new Proposal(data, stamp)]);

    /// <summary>Appends either all entries or none, subject to <see cref="RaftOptions.MaxUncommittedBytes"/>.</summary>
    /// <exception cref="ArgumentException">The batch is empty.</exception>
    public ProposalResult Propose(ReadOnlySpan<Proposal> proposals) => Propose(proposals, reserve: 0);

    /// <summary>
    /// Appends either all entries or none, and sends them to each follower in one message if the limits allow.
    /// </summary>
    /// <param name="reserve">
    /// The number of bytes by which these entries can exceed the limit on uncommitted entries.
    /// </param>
    /// <exception cref="ArgumentException">The batch is empty.</exception>
    public ProposalResult Propose(ReadOnlySpan<Proposal> proposals, long reserve = 0) => proposals.IsEmpty
        ? throw new ArgumentException("The batch of proposals is empty.", nameof(proposals))
        : _core.Propose(proposals, reserve);

    /// <summary>
    /// The number of payload bytes left under <see cref="RaftOptions.MaxUncommittedBytes"/>. The value is negative if a
    /// large proposal exceeded the limit.
    /// </summary>
    public long UncommittedRoom => _core.UncommittedRoom;

    /// <summary>
    /// Proposes a membership change. The leader replaces it with an empty entry if another change may be pending or if
    /// the change is invalid for the configuration. See <see cref="RaftOptions.DisableConfChangeValidation"/>.
    /// </summary>
    public ProposalResult ProposeConfChange(ConfChangeV2 change)
    {
        ArgumentNullException.ThrowIfNull(change);
        return _core.Propose(EntryType.ConfChangeV2, change.Encode());
    }

    /// <inheritdoc cref="ProposeConfChange(ConfChangeV2)"/>
    public ProposalResult ProposeConfChange(ConfChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        return _core.Propose(EntryType.ConfChange, change.Encode());
    }

    /// <summary>
    /// Puts a membership change into effect. Call this when the change's entry is applied, unless the application
    /// decides to ignore the change.
    /// </summary>
    /// <exception cref="RaftInvariantException">The change cannot be applied to the current configuration.</exception>
    public ConfState ApplyConfChange(ConfChangeV2 change)
    {
        ArgumentNullException.ThrowIfNull(change);
        return _core.ApplyConfChange(change);
    }

    /// <summary>Processes a message from another peer or a response from local storage.</summary>
    public StepResult Step(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        bool fromStorage = message.From.IsLocalThread;
        if (message.Type.IsLocal() && !fromStorage)
        {
            return StepResult.UnexpectedLocalMessage;
        }

        return message.Type.IsResponse() && !fromStorage && !_core.Tracks(message.From)
            ? StepResult.UnknownPeer
            : _core.Step(message);
    }

    /// <summary>
    /// Requests the index for a linearizable read. The result arrives as a <see cref="ReadState"/> with the same
    /// context. No result arrives if leadership changes or a message is lost.
    /// </summary>
    public void ReadIndex(ReadOnlyMemory<byte> context) =>
        _core.Step(new Message { Type = MessageType.ReadIndex, Context = context });

    /// <summary>Transfers leadership to a voter. A follower forwards the request to its leader.</summary>
    public void TransferLeader(PeerId transferee) =>
        _core.Step(new Message { Type = MessageType.TransferLeader, From = transferee });

    /// <summary>
    /// Makes a follower forget its leader, so that it can vote for another peer immediately. This has no effect with
    /// lease-based reads.
    /// </summary>
    public void ForgetLeader() => _core.Step(new Message { Type = MessageType.ForgetLeader });

    /// <summary>
    /// Reports that an entry is known to be committed. If this peer's log contains the entry, the commit index advances
    /// to that entry.
    /// </summary>
    /// <remarks>
    /// This method lets a follower advance if the previous leader left the group without announcing the final commit
    /// index. A leader ignores the call.
    /// </remarks>
    public void LearnCommitted(long index, Term term) => _core.LearnCommitted(index, term);

    /// <summary>Reports that the last message to a peer was not delivered.</summary>
    public void ReportUnreachable(PeerId peer) =>
        _core.Step(new Message { Type = MessageType.Unreachable, From = peer });

    /// <summary>
    /// Reports whether a snapshot was delivered to a peer. Every snapshot must be reported, or replication to that peer
    /// stays paused forever.
    /// </summary>
    public void ReportSnapshot(PeerId peer, SnapshotStatus status) => _core.Step(new Message
    {
        Type = MessageType.SnapStatus,
        From = peer,
        Reject = status == SnapshotStatus.Failed,
    });

    /// <summary>Returns a copy of this peer's observable state.</summary>
    public Status GetStatus() => new()
    {
        Id = Id,
        HardState = _core.HardState,
        SoftState = _core.SoftState,
        Applied = AppliedIndex,
        FirstIndex = FirstIndex,
        LastIndex = LastIndex,
        LeadTransferee = LeadTransferee,
        Configuration = Configuration,
        Progress = IsLeader ? _core.DescribeProgress() : [],
    };
}
