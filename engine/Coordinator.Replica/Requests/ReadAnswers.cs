using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Answers reads from the own state: linearizable ones after a round that began after they came, others at once. Invariant: nobody
/// gets an answer from before what he has seen (rule 23).
/// </summary>
internal sealed class ReadAnswers(
    ReplicaContext replica, ReadRounds rounds, EpochChecks epochs, LogTime time, ReplicaSnapshots snapshots, WatchAnswers watches)
{
    private const int BehindMax = 4_096;

    private readonly List<ReadTicket> _taken = [];

    /// <summary>
    /// Serializable reads that have to do with more than this replica has applied: of callers who have seen it, or at a
    /// revision that it doesn't have; oldest first.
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

    /// <summary>This replica begins to lead.</summary>
    public void BeginAnew() => rounds.BeginAnew();

    public void BeginRound()
    {
        RawNode raft = replica.Raft;
        // Before its first commit in the term a leader doesn't know what is committed (Raft §6.4); the reads gather.
        bool mayRead = !raft.IsLeader || raft.CommittedInCurrentTerm;
        if (raft.Leader.IsNone || !mayRead || rounds.TryBegin(replica.NowUs) is not { } round)
            return;
        // The leader's own part in the round: it still owns its row (rule 6). Of a follower's round the leader answers with
        // its own part; what a follower has applied is committed, whoever owns its row by now.
        if (!raft.IsLeader)
            rounds.EpochConfirmed(round);
        else
            epochs.HoldBack(round);
        raft.ReadIndex(round.Context(replica.Key.Peer, replica.Stored.Epoch));
    }

    public void QuorumConfirmed(ReadState read)
    {
        // The answer to a round of an earlier activation comes to nothing.
        if (ReadRound.EpochOf(read.Context.Span) == replica.Stored.Epoch)
            rounds.QuorumConfirmed(ReadRound.IdOf(read.Context.Span), read.Index);
    }

    /// <summary>Answers those whose round is confirmed.</summary>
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

    /// <summary>Answers those that this replica was behind of, and is no longer.</summary>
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

    /// <summary>A follower asks its leader for the index and answers itself.</summary>
    private void Gather(ReadTicket ticket)
    {
        if (replica.Service == ServiceState.Running && !replica.Raft.Leader.IsNone)
            rounds.Add(ticket);
        else
            Refuse(ticket, ErrorCode.NotLeader);
    }

    /// <summary>
    /// From the own state; but never from before what the caller has seen (rule 23), and not to say that a revision is in
    /// the future, which only the group knows (rule 22).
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

    /// <summary>0: as it is now, or it is not about configuration.</summary>
    private static long RevisionOf(Query query) => query.QueryCase switch
    {
        Query.QueryOneofCase.GetConfig => query.GetConfig.Revision,
        Query.QueryOneofCase.ListConfig => query.ListConfig.Revision,
        _ => 0,
    };

    /// <summary>
    /// A quorum has just said what is committed, and the caller has seen more: whoever answered it then had what this
    /// group has no longer.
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
