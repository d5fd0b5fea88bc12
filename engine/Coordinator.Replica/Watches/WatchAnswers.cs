using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Serves watches page by page from the local state. A watcher never receives data that it is not allowed to read, and
/// never misses a change after its position (rules 22 and 28).
/// </summary>
internal sealed class WatchAnswers(ReplicaContext replica, ReadRounds rounds, Quiescence quiescence, LogTime time)
{
    private readonly WatchHub _waiting = new(replica.Options);
    private readonly List<WatchTicket> _taken = [];

    /// <summary>Whether an access policy was applied since the parked watches were last checked.</summary>
    private bool _accessChanged;

    /// <summary>
    /// Caches this turn's pages for identical watches at the same revision, so that 100,000 watchers of one key share
    /// one read.
    /// </summary>
    private readonly Dictionary<(string, bool, long, bool), WatchPage> _sharedPages = [];

    /// <summary>The number of watches that are parked or in a read round.</summary>
    public int OpenCount => _waiting.OpenCount;

    /// <summary>
    /// Requests the next page of a watch. The ticket completes as soon as there is a change to report, or with a
    /// progress mark after a timeout.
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

    /// <summary>Abandons a watch whose caller has stopped waiting. The ticket is never completed.</summary>
    public void Forget(WatchTicket ticket)
    {
        ticket.IsSettled = true;
        _waiting.Close(ticket);
    }

    public void ServeAfterRound(WatchTicket ticket)
    {
        // The ticket may have been abandoned during the round.
        if (!ticket.IsSettled)
            Judge(ticket);
    }

    /// <summary>Marks the watches that an applied entry affects.</summary>
    public void EntryApplied(ApplyEffects applied, long revisionBefore)
    {
        _waiting.EntryApplied(replica.State, applied, revisionBefore);
        _accessChanged |= applied.AccessChanged;
    }

    /// <summary>Completes the watches whose keys, elections or sessions were changed by the applied entries.</summary>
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
    /// Serves the parked watches after a snapshot replaced the state. Each watch continues from the snapshot's history,
    /// or fails as compacted if that history does not reach back to its position (rule 22).
    /// </summary>
    /// <param name="revisionBefore">The revision up to which all parked watches had been served.</param>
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

    /// <summary>Sends progress marks and sorts the completed watches. Called at the end of a turn.</summary>
    public void EndTurn()
    {
        TellProgress();
        replica.Effects.WatchesAnswered.Sort((x, y) => x.Ticket.Number.CompareTo(y.Ticket.Number));
    }

    /// <summary>
    /// Returns whether a watch needs a read round, because it starts from "now" (rule 22) or refers to a position ahead
    /// of this replica. Tokens, session IDs and notices are log indexes, so they also show how far the caller has seen.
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

    /// <summary>Completes a ticket from the local state, or parks it.</summary>
    private void Judge(WatchTicket ticket)
    {
        if (IsForbidden(ticket))
            return;
        if (WatchPages.Next(replica.State, ticket, replica.Options.WatchPageBytes, time.NowUs) is { } page)
            Answer(ticket, page);
        else if (ticket.IsOpen || TryOpen(ticket))
            _waiting.Park(ticket, replica.NowUs);
    }

    /// <summary>
    /// Ends a watch that the applied policy forbids, so that a watcher never sees changes made after its permission was
    /// revoked (rule 28).
    /// </summary>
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
            // Without a leader, this replica may be missing changes that another replica knows.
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
        // The watcher will request the next page immediately.
        quiescence.StayAwake();
        replica.Effects.WatchesAnswered.Add((ticket, page));
    }
}
