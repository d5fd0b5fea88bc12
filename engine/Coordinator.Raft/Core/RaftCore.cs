using Coordinator.Raft.Log;
using Coordinator.Raft.Membership;
using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Core;

/// <summary>
/// The Raft state machine of one peer, which holds the term, vote, role, log and configuration. Each partial file
/// covers one part of the protocol.
/// </summary>
/// <remarks>
/// The term, commit index and applied index never decrease, and the peer votes at most once per term.
/// </remarks>
internal sealed partial class RaftCore
{
    private readonly RaftOptions _options;
    private readonly ElectionTimer _election;
    private readonly UncommittedSizeLimiter _uncommitted;
    private readonly Action<string>? _trace;
    private ProgressTracker _tracker;

    public RaftCore(RaftOptions options)
    {
        foreach (string warning in options.Validate())
        {
            options.Trace?.Invoke(warning);
        }

        _options = options;
        _trace = options.Trace;
        Id = options.Id;
        Outbox = new MessageOutbox(Id);
        _election = new ElectionTimer(options.ElectionTicks, SplitMix64.Mix(options.Seed) ^ (ulong)Id.Value);
        _uncommitted = new UncommittedSizeLimiter(NoLimitIfZero(options.MaxUncommittedBytes));
        long maxApplying = options.MaxCommittedBytesPerReady == 0
            ? options.MaxMessageBytes
            : options.MaxCommittedBytesPerReady;
        Log = new RaftLog(options.Storage, Math.Max(1, maxApplying), ApplyRuleOf(options));
        _tracker = NewTracker();
        (HardState hardState, ConfState confState) = options.Storage.InitialState();
        SwitchTo(Restored(confState));
        Load(hardState);
        if (options.Applied > 0)
        {
            Log.AppliedTo(options.Applied, bytes: 0);
        }

        BecomeFollower(Term, PeerId.None);
        _trace?.Invoke(
            $"{Id} starts at term {Term}, commit {Log.Committed}, applied {Log.Applied}, last {Log.Last}, "
            + $"{_tracker.Configuration}");
    }

    public PeerId Id { get; }

    public Term Term { get; private set; }

    public PeerId Vote { get; private set; }

    public PeerId Leader { get; private set; }

    public RaftState State { get; private set; }

    public RaftLog Log { get; }

    public MessageOutbox Outbox { get; }

    public Configuration Configuration => _tracker.Configuration;

    public SoftState SoftState => new(Leader, State);

    public HardState HardState => new(Term, Vote, Log.Committed);

    /// <summary>Whether an entry of the current term is committed. A leader's term is never zero.</summary>
    public bool CommittedInCurrentTerm => Log.TryGetTerm(Log.Committed, out Term term) && term == Term;

    public ElectionTimer ElectionTimer => _election;

    public bool IsLeaderIdle => IsSettledLeader && !HasPendingWork && AllPeersCaughtUp();

    private bool IsSettledLeader => State == RaftState.Leader && CommittedInCurrentTerm && LeadTransferee.IsNone && !Configuration.IsJoint;

    private bool HasPendingWork => !_reads.IsEmpty || _readsBeforeFirstCommit.Count > 0 || Log.Applied != Log.LastIndex;

    private bool AllPeersCaughtUp()
    {
        for (int i = 0; i < _tracker.Peers.Count; i++)
        {
            FollowerProgress progress = _tracker.Peers.At(i);
            bool isReplicating = _tracker.Peers.IdAt(i) == Id
                || (progress.State == ProgressState.Replicate && progress.Inflights.Count == 0);
            if (!isReplicating || progress.Match != Log.LastIndex)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Returns whether a peer is a voter or learner in the configuration.</summary>
    public bool Tracks(PeerId id) => _tracker.Peers.Contains(id);

    /// <summary>
    /// Returns the replication progress of all peers, ordered by ID. The result is meaningful only on a leader.
    /// </summary>
    public IReadOnlyList<PeerProgress> DescribeProgress()
    {
        PeerProgress[] progress = new PeerProgress[_tracker.Peers.Count];
        for (int i = 0; i < progress.Length; i++)
        {
            progress[i] = _tracker.Peers.At(i).ToStatus(_tracker.Peers.IdAt(i));
        }

        return progress;
    }

    private static EntryApplyPolicy ApplyRuleOf(RaftOptions options) =>
        !options.AsyncStorageWrites ? EntryApplyPolicy.WhenCommitted
        : options.ApplyBeforeOwnWrite ? EntryApplyPolicy.MembershipWhenStable
        : EntryApplyPolicy.WhenStable;

    private static long NoLimitIfZero(long limit) => limit == 0 ? long.MaxValue : limit;

    private ProgressTracker NewTracker() => new(_options.MaxInflightMessages, _options.MaxInflightBytes);

    private MembershipChangeResult Restored(ConfState state) =>
        new MembershipChanger(_tracker, Log.LastIndex).Restore(state);

    private void Load(HardState state)
    {
        if (state.IsEmpty)
        {
            return;
        }

        Invariant.Require(
            state.Commit >= Log.Committed && state.Commit <= Log.LastIndex,
            $"{Id} stored the commit index {state.Commit}, which is outside [{Log.Committed}, {Log.LastIndex}]");
        Invariant.Require(
            state.Term >= Log.Last.Term, $"{Id} stored term {state.Term}, which is lower than the term of its last entry, {Log.Last}");
        Log.CommitTo(state.Commit);
        Term = state.Term;
        Vote = state.Vote;
    }
}
