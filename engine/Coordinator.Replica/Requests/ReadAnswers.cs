using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Serves reads from the local state. A linearizable read waits for a round that began after it arrived, and a
/// serializable read is served immediately. A caller never receives an older state than it has already seen (rule 23).
/// </summary>
internal sealed class ReadAnswers(
    ReplicaContext replica, ReadRounds rounds, EpochChecks epochs, LogTime time, ReplicaSnapshots snapshots, WatchAnswers watches)
{
    private const int BehindMax = 4_096;

    private readonly List<ReadTicket> _taken = [];

    /// <summary>
    /// The serializable reads that wait for this replica to catch up, oldest first. Their callers have seen a later
    /// index or request a later revision.
    /// </summary>
    private readonly List<QueryTicket> _behind = [];

    public bool IsEmpty => rounds.IsEmpty && _behind.Count == 0;

    public void Submit(QueryTicket ticket)
    {
        if (!Accepts(ticket))
            return;
        if (ticket.Query.Serializable)
            AnswerHere(ticket);
        else
            Gather(ticket);
    }

    public void Submit(SaveTicket ticket)
    {
        if (Accepts(ticket))
            Gather(ticket);
    }

    /// <summary>Restarts the current round when this replica becomes the leader.</summary>
    public void BeginAnew() => rounds.BeginAnew();

    public void BeginRound()
    {
        RawNode raft = replica.Raft;
        // A leader does not know the commit index until it has committed an entry in its term (Raft §6.4). Reads
        // accumulate until then.
        bool mayRead = !raft.IsLeader || raft.CommittedInCurrentTerm;
        if (raft.Leader.IsNone || !mayRead || rounds.TryBegin(replica.NowUs) is not { } round)
            return;
        // A leader must confirm that it still owns its row (rule 6). For a follower's round, the leader makes that
        // check before it responds. The follower needs none, because its applied entries are committed regardless of
        // who owns its row.
        if (!raft.IsLeader)
            rounds.EpochConfirmed(round);
        else
            epochs.HoldBack(round);
        raft.ReadIndex(round.Context(replica.Key.Peer, replica.Stored.Epoch));
    }

    public void QuorumConfirmed(ReadState read)
    {
        // Ignore the response to a round of an earlier activation.
        if (ReadRound.EpochOf(read.Context.Span) == replica.Stored.Epoch)
            rounds.QuorumConfirmed(ReadRound.IdOf(read.Context.Span), read.Index);
    }

    /// <summary>Serves the reads whose round is confirmed.</summary>
    public void Serve()
    {
        rounds.TakeServable(replica.State.AppliedIndex, _taken);
        foreach (ReadTicket ticket in _taken)
        {
            if (SeenIndexOf(ticket) > replica.State.AppliedIndex)
                RefuseRolledBack(ticket);
            else if (ticket is WatchTicket watch)
                watches.ServeAfterRound(watch);
            else if (ticket is SaveTicket save)
                replica.Effects.Saved.Add((save, new SaveOutcome(ErrorCode.Ok, "", snapshots.Save())));
            else
                Answer((QueryTicket)ticket);
        }
        _taken.Clear();
    }

    /// <summary>Serves the serializable reads for which this replica has now caught up.</summary>
    public void ServeBehind()
    {
        for (int i = 0; i < _behind.Count;)
        {
            if (IsBehind(_behind[i].Query))
            {
                i++;
                continue;
            }
            Answer(_behind[i]);
            _behind.RemoveAt(i);
        }
    }

    public void RefuseOverdue()
    {
        rounds.TakeOverdue(replica.NowUs, _taken);
        RefuseTaken(ErrorCode.NoQuorum);
        ReadRounds.TakeOverdue(_behind, replica.NowUs, _taken);
        RefuseTaken(ErrorCode.ReplicaBehind);
    }

    public void RefuseUnconfirmed()
    {
        rounds.TakeUnconfirmed(_taken);
        RefuseTaken(ErrorCode.NotLeader);
    }

    public void RefuseAll(ErrorCode code)
    {
        rounds.TakeAll(_taken);
        _taken.AddRange(_behind);
        _behind.Clear();
        RefuseTaken(code);
    }

    private void RefuseTaken(ErrorCode code)
    {
        foreach (ReadTicket ticket in _taken)
            Refuse(ticket, code);
        _taken.Clear();
    }

    private bool Accepts(ReadTicket ticket)
    {
        if (replica.Service is ServiceState.Stopped or ServiceState.Quarantined)
        {
            Refuse(ticket, Refusals.CodeOf(replica.Service));
            return false;
        }
        ticket.DeadlineUs = replica.NowUs + replica.Options.QueryTimeoutUs;
        return true;
    }

    /// <summary>
    /// Adds a read to the next round. A follower requests the read index from its leader and serves the read locally.
    /// </summary>
    private void Gather(ReadTicket ticket)
    {
        if (replica.Service == ServiceState.Running && !replica.Raft.Leader.IsNone)
            rounds.Add(ticket);
        else
            Refuse(ticket, ErrorCode.NotLeader);
    }

    /// <summary>
    /// Serves a serializable read from the local state. The read waits if the caller has seen a later state (rule 23).
    /// It also waits for an unknown revision, because only the group can determine that a revision is in the future
    /// (rule 22).
    /// </summary>
    private void AnswerHere(QueryTicket ticket)
    {
        if (!IsBehind(ticket.Query))
            Answer(ticket);
        else if (_behind.Count < BehindMax)
            _behind.Add(ticket);
        else
            Refuse(ticket, ErrorCode.ReplicaBehind);
    }

    private bool IsBehind(Query query) => query.SeenIndex > replica.State.AppliedIndex || RevisionOf(query) > replica.State.Revision;

    /// <summary>
    /// Returns the revision that a query requests, or 0 if it reads the current state or is not a configuration query.
    /// </summary>
    private static long RevisionOf(Query query) => query.QueryCase switch
    {
        Query.QueryOneofCase.GetConfig => query.GetConfig.Revision,
        Query.QueryOneofCase.ListConfig => query.ListConfig.Revision,
        _ => 0,
    };

    /// <summary>
    /// Rejects a read whose caller has seen an index beyond the one that a quorum just confirmed. The group has lost
    /// entries that it once served.
    /// </summary>
    private void RefuseRolledBack(ReadTicket ticket)
    {
        replica.Effects.WitnessedIndex = Math.Max(replica.Effects.WitnessedIndex, SeenIndexOf(ticket));
        Refuse(ticket, ErrorCode.RolledBack);
    }

    private void Answer(QueryTicket ticket)
    {
        QueryAnswer answer = replica.State.Query(ticket.Query, time.NowUs);
        answer.Position = replica.GetPosition();
        replica.Effects.Answered.Add((ticket, answer));
    }

    private static long SeenIndexOf(ReadTicket ticket) => ticket switch
    {
        WatchTicket watch => watch.Watch.SeenIndex,
        SaveTicket => 0,
        _ => ((QueryTicket)ticket).Query.SeenIndex,
    };

    private void Refuse(ReadTicket ticket, ErrorCode code)
    {
        if (ticket is WatchTicket watch)
            watches.Refuse(watch, code);
        else if (ticket is SaveTicket save)
            replica.Effects.Saved.Add((save, new SaveOutcome(code, Refusals.TextOf(code), null)));
        else
            Refuse((QueryTicket)ticket, code);
    }

    private void Refuse(QueryTicket ticket, ErrorCode code) => replica.Effects.Answered.Add((ticket, new QueryAnswer
    {
        Position = replica.GetPosition(),
        Error = code,
        Message = Refusals.TextOf(code),
    }));
}
