namespace Coordinator.Raft.Tracker;

/// <summary>A leader's view of one peer's log and of the data sent to that peer.</summary>
/// <remarks>
/// 0 &lt;= Match &lt; Next always holds, and the entries in between are in flight. In the snapshot state, Next is
/// PendingSnapshot + 1.
/// </remarks>
internal sealed class FollowerProgress(long match, long next, InflightWindow inflights)
{
    // The highest commit index that has been sent to the peer. The value is lowered when the sent messages are assumed
    // to be lost.
    private long _sentCommit;

    /// <summary>The last index at which the peer's log is known to match.</summary>
    public long Match { get; private set; } = match;

    /// <summary>The index of the next entry to send.</summary>
    public long Next { get; private set; } = next;

    public ProgressState State { get; private set; }

    /// <summary>The index of the in-flight snapshot, or 0 if there is none.</summary>
    public long PendingSnapshot { get; private set; }

    /// <summary>
    /// Whether the peer has responded since the last quorum check. Always <see langword="true"/> for the leader itself.
    /// </summary>
    public bool RecentActive { get; set; }

    /// <summary>
    /// Whether further appends wait for a response from the peer. This is the case while a probe is outstanding or the
    /// in-flight window is full.
    /// </summary>
    public bool FlowPaused { get; set; }

    public InflightWindow Inflights { get; } = inflights;

    public bool IsLearner { get; set; }

    /// <summary>Whether sending to the peer is paused.</summary>
    public bool IsPaused => State == ProgressState.Snapshot || FlowPaused;

    /// <summary>
    /// Creates a copy for use in a draft configuration, which may be discarded. The copy shares <see cref="Inflights"/>
    /// with the original.
    /// </summary>
    public FollowerProgress Clone() => (FollowerProgress)MemberwiseClone();

    public void BecomeProbe()
    {
        // After a snapshot was delivered, the peer's log is expected to end at that snapshot.
        long next = State == ProgressState.Snapshot ? Math.Max(Match, PendingSnapshot) + 1 : Match + 1;
        Enter(ProgressState.Probe);
        Next = next;
        _sentCommit = Math.Min(_sentCommit, Next - 1);
    }

    public void BecomeReplicate()
    {
        Enter(ProgressState.Replicate);
        Next = Match + 1;
    }

    public void BecomeSnapshot(long index)
    {
        Enter(ProgressState.Snapshot);
        PendingSnapshot = index;
        Next = index + 1;
        _sentCommit = index;
    }

    /// <summary>
    /// Records that the snapshot was not delivered. The peer's log is then known to match only up to
    /// <see cref="Match"/>.
    /// </summary>
    public void AbortSnapshot() => PendingSnapshot = 0;

    /// <summary>
    /// Records that an append message was sent. The leader assumes that the entries arrive. If they are lost, the peer
    /// rejects a later append.
    /// </summary>
    public void SentAppend(int entries, long bytes, long commit)
    {
        Invariant.Require(State != ProgressState.Snapshot, $"append sent while snapshot {PendingSnapshot} is pending");
        if (State == ProgressState.Replicate)
        {
            if (entries > 0)
            {
                Next += entries;
                Inflights.Add(Next - 1, bytes);
            }

            FlowPaused = Inflights.IsFull;
        }
        else if (entries > 0)
        {
            FlowPaused = true;
        }

        _sentCommit = commit;
    }

    public void SentCommit(long commit) => _sentCommit = commit;

    /// <summary>
    /// Returns whether sending this commit index would let the peer commit more entries than the in-flight messages
    /// already allow.
    /// </summary>
    public bool CanBumpCommit(long index) => index > _sentCommit && _sentCommit < Next - 1;

    /// <summary>
    /// Records that the peer acknowledged an index. Returns <see langword="false"/> if that index was already
    /// acknowledged.
    /// </summary>
    public bool TryUpdate(long index)
    {
        if (index <= Match)
        {
            return false;
        }

        Match = index;
        Next = Math.Max(Next, index + 1);
        FlowPaused = false;
        Inflights.Widen();
        return true;
    }

    /// <summary>Lowers <see cref="Next"/> after the peer rejected an append message.</summary>
    /// <param name="rejected">The index that preceded the entries of the rejected message.</param>
    /// <param name="matchHint">The index at which the peer's log may match.</param>
    /// <returns><see langword="false"/> if the rejection is stale and was ignored.</returns>
    public bool TryDecrease(long rejected, long matchHint)
    {
        if (State == ProgressState.Replicate)
        {
            if (rejected <= Match)
            {
                return false;
            }

            Next = Match + 1;
            _sentCommit = Math.Min(_sentCommit, Next - 1);
            Inflights.Narrow();
            return true;
        }

        // Only one probe is outstanding at a time, so any other rejection is stale.
        if (Next - 1 != rejected)
        {
            return false;
        }

        Next = Math.Max(Math.Min(rejected, matchHint + 1), Match + 1);
        _sentCommit = Math.Min(_sentCommit, Next - 1);
        FlowPaused = false;
        return true;
    }

    public PeerProgress ToStatus(PeerId peer) => new(
        peer,
        State,
        Match,
        Next,
        PendingSnapshot,
        IsLearner,
        RecentActive,
        IsPaused,
        Inflights.Count,
        Inflights.IsFull);

    private void Enter(ProgressState state)
    {
        FlowPaused = false;
        PendingSnapshot = 0;
        State = state;
        Inflights.Clear();
    }
}
