using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>A session ends, by its deadline (rule 13) or by somebody's word, and with it all that is in it.</summary>
internal sealed partial class ClientMachine
{
    /// <summary>The monitor of a deadline struck first: then session, holding or lease is lost for all.</summary>
    public void HostLost(object subject, ClientInstant now)
    {
        const string Reason = "Its deadline passed while the client was not running.";
        Advance(now);
        switch (subject)
        {
            case Session { IsAlive: true } session:
                GiveUp(session, Reason);
                break;
            case Holding { Node: not null } holding:
                _holdings.Lose(holding, Reason, isOverInLog: false);
                break;
            case Lease { IsOver: false } lease:
                _leases.GiveUp(lease, Reason);
                break;
        }
        Work();
    }

    /// <summary>Whoever had it has neither released nor kept its handle. Should somebody still work under it, he hears of it first.</summary>
    public void Forget(object subject, ClientInstant now)
    {
        const string Reason = "Its handle was forgotten without being disposed, so it is released. Keep the handle, and dispose it.";
        Advance(now);
        if (subject is Holding { Node: not null } holding)
            _holdings.Lose(holding, Reason, isOverInLog: false);
        else if (subject is Lease { IsOver: false } lease)
            _leases.GiveUp(lease, Reason);
        Work();
    }

    private void OnSessionEnded(SessionEnded ended)
    {
        if (_sessions.Find(session => session.IsAlive && session.Id == ended.SessionId) is { } session)
            Lose(session, $"The cluster has ended it: {ended.Reason}.");
    }

    private void LoseOverdueSessions()
    {
        for (int i = _sessions.Count - 1; i >= 0; i--)
        {
            if (_sessions[i].IsAlive && _sessions[i].Lifetime!.IsOver(_clock.Now))
                GiveUp(_sessions[i], _sessions[i].Lifetime!.WhyOver(_clock.Now, "No keep-alive was answered before its deadline."));
        }
    }

    /// <summary>
    /// Lost by the client's own clock: the cluster may keep it for a whole life more, and all that it holds from those who
    /// wait. So the cluster is told, with the next connection if there is none.
    /// </summary>
    private void GiveUp(Session session, string reason)
    {
        // Who asked for a lock delay wants it after just such a loss, and only an expiry brings it.
        bool isToExpire = session.Holdings.Any(holding => holding.Request.LockDelay > TimeSpan.Zero);
        LoseAndEnd(session, reason, isToExpire);
    }

    /// <param name="isToExpire">The cluster is not told: it ends the session by itself, later.</param>
    private void LoseAndEnd(Session session, string reason, bool isToExpire)
    {
        long[] unreceived = FindUnreceived(session);
        Lose(session, reason, isOverInLog: false);
        foreach (long acquire in unreceived)
            _open.Revoke(session, acquire);
        session.IsToBeEnded = !isToExpire;
        EndOnceAllIsSaid(session);
    }

    /// <summary>Acquires of what is held at least for a time whose grants, if there were any, have come to nobody.</summary>
    private long[] FindUnreceived(Session session)
    {
        List<long> acquires = [.. session.Holdings.Where(IsUnreceived).Select(holding => holding.RequestId)];
        foreach (Operation operation in _open.All)
        {
            if (operation is not CommandOperation command || command.Session != session)
                continue;
            if (command is ReleaseOperation { Holding: var holding } && IsUnreceived(holding))
                acquires.Add(holding.RequestId);
            else if ((command as AcquireOperation ?? (command as CancelOperation)?.Acquire) is { Request.LeavesTraces: true, Slot: { } slot })
                acquires.Add(slot.RequestId);
        }
        return [.. acquires.Distinct().Order()];
    }

    private static bool IsUnreceived(Holding holding) => holding is { IsHandedOut: false, Request.LeavesTraces: true };

    /// <summary>The end of a session that was lost here would make a loss of what is still to be said in it.</summary>
    private void EndOnceAllIsSaid(Session session)
    {
        if (!session.IsToBeEnded || session.OpenOperations > 0)
            return;
        session.IsToBeEnded = false;
        EndOnCluster(session);
    }

    /// <summary>The session is over for this client, whatever the cluster thinks of it.</summary>
    /// <param name="isOverInLog">Otherwise the cluster may still hear in it how the run of a job ended, which was before this.</param>
    private void Lose(Session session, string reason, bool isOverInLog = true)
    {
        bool wasAlive = session.IsAlive;
        // One that was replaced and has nothing left is needed no more: nobody loses anything.
        bool isWanted = IsStopping || !session.IsNeeded;
        _sessions.End(session);
        if (!wasAlive)
            return;
        _effects.Add(new ClientEffect.SessionLost(session, reason));
        _effects.Log(new ClientEvent.SessionLost(session.Id, reason, isWanted));
        foreach (Operation operation in _open.InOrder())
        {
            if (operation is not CommandOperation command || command.Session != session)
                continue;
            if (!isOverInLog && command is RevokeOperation or ReleaseOperation { Holding.Result: not null })
                continue;
            // A session that is left to expire would keep the lock until then.
            if (!isOverInLog && command is ReleaseOperation && _open.IsHeld(command))
            {
                _callers.Complete(command, new Completion.Released());
                continue;
            }
            // The session may live on in the log, where a late copy could overwrite a write of the next session.
            if (!isOverInLog && command is WriteOperation { Sends: > 0 })
                _open.Revoke(session, command.Slot!.RequestId);
            EndWithSession(command);
        }
        while (session.Holdings.First is { } node)
            _holdings.Drop(node.Value);
        _holdings.StopObserving(session);
    }

    private void EndWithSession(CommandOperation operation)
    {
        switch (operation)
        {
            case WriteOperation { Sends: 0, Caller: not null } when !IsStopping:
                _open.SendInNextSession(operation);
                break;
            case WriteOperation:
                _callers.Complete(operation, new Completion.OutcomeUnknown(
                    "The session was lost while the write was open: it may or may not have happened."));
                _open.Close(operation);
                break;
            case ReleaseOperation release:
                _holdings.EndRelease(release);
                break;
            case HoldingOperation:
                _callers.Complete(operation, new Completion.Refused(ErrorCode.SessionNotFound, Session.LossText));
                _open.Close(operation);
                break;
            case AcquireOperation acquire:
                _holdings.EndWithSession(acquire);
                break;
            case CancelOperation cancel:
                _open.Close(cancel);
                _holdings.FinishCancel(cancel);
                break;
            default:
                _open.Close(operation);
                break;
        }
    }

    private void EndDrainedSessions()
    {
        for (int i = _sessions.Count - 1; i >= 0; i--)
        {
            Session session = _sessions[i];
            if (session.IsNeeded || session.OpenOperations > 0)
                continue;
            Lose(session, "It is needed no more.");
            EndOnCluster(session);
        }
    }

    private void EndOnCluster(Session session)
    {
        if (session.Id == 0)
            return;
        EndSessionOperation end = new() { Id = _open.NewId() };
        _open.Add(end, session);
    }
}
