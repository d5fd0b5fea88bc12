using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Answers watches page by page, from the own state. Invariant: nobody is told of what he may not read, and nobody misses what was
/// changed behind his position (rules 22 and 28).
/// </summary>
internal sealed class WatchAnswers(ReplicaContext replica, ReadRounds rounds, Quiescence quiescence, LogTime time)
{
    private readonly WatchHub _waiting = new(replica.Options);
    private readonly List<WatchTicket> _taken = [];

    /// <summary>A policy was applied since the parked watches were last looked at.</summary>
    private bool _accessChanged;

    /// <summary>
    /// Pages of what was changed by the entries of this turn, for all who watch it alike from the same revision on: of
    /// 100,000 watchers of one key the first reads it.
    /// </summary>
    private readonly Dictionary<(string, bool, long, bool), WatchPage> _sharedPages = [];

    /// <summary>Parked, or in a read round.</summary>
    public int OpenCount => _waiting.OpenCount;

    /// <summary>
    /// Asks for the next page of a watch. Answered at once if there is something to tell, otherwise when there is, or with
    /// a progress mark after a while.
    /// </summary>
    public void Submit(WatchTicket ticket)
    {
        _waiting.Number(ticket);
        if (WatchRules.Check(ticket.Watch) is { } refusal)
            End(ticket, refusal.Code, refusal.Message);
        else if (replica.Service != ServiceState.Running)
            Refuse(ticket, CodeOfHalted());
        else if (!NeedsRound(ticket.Watch))
            Judge(ticket);
        else if (replica.Raft.Leader.IsNone)
            Refuse(ticket, ErrorCode.NotLeader);
        else if (TryOpen(ticket))
            rounds.Add(ticket);
    }

    /// <summary>Nobody waits for this ticket any more: it will not be answered.</summary>
    public void Forget(WatchTicket ticket)
    {
        ticket.IsSettled = true;
        _waiting.Close(ticket);
    }

    public void ServeAfterRound(WatchTicket ticket)
    {
        // It may have been forgotten meanwhile.
        if (!ticket.IsSettled)
            Judge(ticket);
    }

    /// <summary>Notes whom the entry concerns.</summary>
    public void EntryApplied(ApplyEffects applied, long revisionBefore)
    {
        _waiting.EntryApplied(replica.State, applied, revisionBefore);
        _accessChanged |= applied.AccessChanged;
    }

    /// <summary>Tells those whose keys, elections or sessions were changed by what has been applied.</summary>
    public void ServeChanged()
    {
        if (_accessChanged)
            EndForbidden();
        _waiting.TakeChanged(_taken);
        foreach (WatchTicket ticket in _taken)
            Serve(ticket);
        _taken.Clear();
        _sharedPages.Clear();
    }

    /// <summary>
    /// A snapshot has taken the place of the state. What it has in its history is told from there, from the position of
    /// each watcher on, and what it has not is compacted (rule 22).
    /// </summary>
    /// <param name="revisionBefore">All parked watches had been told everything up to it.</param>
    public void StateReplaced(long revisionBefore)
    {
        _waiting.CopyParked(_taken);
        foreach (WatchTicket ticket in _taken)
        {
            ticket.NextRevision = Math.Max(ticket.NextRevision, revisionBefore + 1);
            if (!IsForbidden(ticket))
                Serve(ticket);
        }
        _taken.Clear();
        _sharedPages.Clear();
    }

    public void RefuseParked()
    {
        _waiting.CopyParked(_taken);
        _taken.ForEach(ticket => Refuse(ticket, CodeOfHalted()));
        _taken.Clear();
    }

    public void Refuse(WatchTicket ticket, ErrorCode code) => End(ticket, code, Refusals.TextOf(code));

    /// <summary>The last of a turn.</summary>
    public void EndTurn()
    {
        TellProgress();
        replica.Effects.WatchesAnswered.Sort((x, y) => x.Ticket.Number.CompareTo(y.Ticket.Number));
    }

    /// <summary>
    /// What the own state cannot decide: what "now" is (rule 22), and whatever lies ahead of this replica. A token, a
    /// session id and a notice are log indexes, so they too say how far the caller has seen.
    /// </summary>
    private bool NeedsRound(Watch watch)
    {
        if (watch.SeenIndex > replica.State.AppliedIndex)
            return true;
        return watch.WatchCase switch
        {
            Watch.WatchOneofCase.Config => watch.Config.FromRevision == 0 || watch.Config.FromRevision > replica.State.Revision + 1,
            Watch.WatchOneofCase.Audit => watch.Audit.FromNumber > replica.State.Audit.NextNumber,
            Watch.WatchOneofCase.Election => watch.Election.Seen is null || watch.Election.Seen.Token > replica.State.AppliedIndex,
            Watch.WatchOneofCase.Jobs =>
                watch.Jobs.SeenIndex == 0 || Math.Max(watch.Jobs.SessionId, watch.Jobs.SeenIndex) > replica.State.AppliedIndex,
            _ => watch.Session.SeenNotice == 0
                || Math.Max(watch.Session.SessionId, watch.Session.SeenNotice) > replica.State.AppliedIndex,
        };
    }

    /// <summary>The ticket is answered from the own state, or parked.</summary>
    private void Judge(WatchTicket ticket)
    {
        if (IsForbidden(ticket))
            return;
        if (WatchPages.Next(replica.State, ticket, replica.Options.WatchPageBytes, time.NowUs) is { } page)
            Answer(ticket, page);
        else if (ticket.IsOpen || TryOpen(ticket))
            _waiting.Park(ticket, replica.NowUs);
    }

    /// <summary>With the rights of what this replica has applied: nobody sees what was written after his were taken away (rule 28).</summary>
    private bool IsForbidden(WatchTicket ticket)
    {
        if (AccessChecks.Check(replica.State, ticket.Watch) is not ErrorCode.Ok and var forbidden)
        {
            End(ticket, forbidden, ErrorText.Of(forbidden));
            return true;
        }
        return false;
    }

    private bool TryOpen(WatchTicket ticket)
    {
        ticket.DeadlineUs = replica.NowUs + replica.Options.QueryTimeoutUs;
        if (_waiting.TryOpen(ticket))
            return true;
        Refuse(ticket, ErrorCode.TooManyWatches);
        return false;
    }

    private void EndForbidden()
    {
        _accessChanged = false;
        _waiting.CopyParked(_taken);
        foreach (WatchTicket ticket in _taken)
            IsForbidden(ticket);
        _taken.Clear();
    }

    private void Serve(WatchTicket ticket)
    {
        if (ticket.Watch.Config is not { } config)
        {
            Judge(ticket);
            return;
        }
        var asked = (config.Key, config.IsPrefix, ticket.NextRevision, config.WithPrevious);
        if (_sharedPages.TryGetValue(asked, out WatchPage? shared))
        {
            End(ticket, shared);
        }
        else if (WatchPages.Next(replica.State, ticket, replica.Options.WatchPageBytes, time.NowUs) is { } page)
        {
            _sharedPages.Add(asked, page);
            Answer(ticket, page);
        }
        ticket.Changes = null;
    }

    private void TellProgress()
    {
        _waiting.CopyOverdue(replica.NowUs, _taken);
        foreach (WatchTicket ticket in _taken)
        {
            // Here nothing happens because nothing is heard: another replica may know more.
            if (replica.Raft.Leader.IsNone)
                Refuse(ticket, ErrorCode.NotLeader);
            else
                Answer(ticket, WatchPages.Progress(replica.State, ticket));
        }
        _taken.Clear();
    }

    private ErrorCode CodeOfHalted() => replica.Service switch
    {
        ServiceState.Stopped => ErrorCode.Stopping,
        ServiceState.Quarantined => ErrorCode.Quarantined,
        _ => ErrorCode.NotLeader,
    };

    private void Answer(WatchTicket ticket, WatchPage page)
    {
        page.Position = replica.GetPosition();
        End(ticket, page);
    }

    private void End(WatchTicket ticket, ErrorCode code, string message) =>
        Answer(ticket, new WatchPage { Error = code, Message = message });

    private void End(WatchTicket ticket, WatchPage page)
    {
        if (ticket.IsSettled)
            return;
        ticket.IsSettled = true;
        _waiting.Close(ticket);
        // The watcher asks for the next page at once.
        quiescence.StayAwake();
        replica.Effects.WatchesAnswered.Add((ticket, page));
    }
}
