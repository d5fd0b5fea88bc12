using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Ends a session and everything in it, when its deadline passes (rule 13) or the cluster or the client ends it.
/// </summary>
internal sealed partial class ClientMachine
{
    /// <summary>
    /// Marks a session, grant or lease as lost after its deadline monitor detected the loss before the machine did.
    /// </summary>
    public void HostLost(object subject, ClientInstant now)
    {
        const string Reason = "The deadline passed while the client was paused.";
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

    /// <summary>
    /// Releases a grant or lease whose handle was garbage-collected without being disposed. Any work that is still
    /// running under it is notified first.
    /// </summary>
    public void Forget(object subject, ClientInstant now)
    {
        const string Reason = "The handle was garbage-collected without being disposed, so the client released it. Keep a reference to the handle and dispose it.";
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
            Lose(session, $"The cluster ended the session: {ended.Reason}.");
    }

    private void LoseOverdueSessions()
    {
        for (int i = _sessions.Count - 1; i >= 0; i--)
        {
            if (_sessions[i].IsAlive && _sessions[i].Lifetime!.IsOver(_clock.Now))
                GiveUp(_sessions[i], _sessions[i].Lifetime!.WhyOver(_clock.Now, "No keep-alive was confirmed before the session's deadline."));
        }
    }

    /// <summary>
    /// Gives up a session that has expired on the client's clock. The cluster could retain it and block waiters for
    /// another full TTL, so the client also ends it in the cluster, after reconnecting if necessary.
    /// </summary>
    private void GiveUp(Session session, string reason)
    {
        // A lock delay is meant for exactly this kind of loss, and it applies only if the session expires.
        bool isToExpire = session.Holdings.Any(holding => holding.Request.LockDelay > TimeSpan.Zero);
        LoseAndEnd(session, reason, isToExpire);
    }

    /// <summary>Loses a session locally and ends it in the cluster.</summary>
    /// <param name="isToExpire">Whether to let the session expire in the cluster instead of ending it.</param>
    private void LoseAndEnd(Session session, string reason, bool isToExpire)
    {
        long[] unreceived = FindUnreceived(session);
        Lose(session, reason, isOverInLog: false);
        foreach (long acquire in unreceived)
            _open.Revoke(session, acquire);
        session.IsToBeEnded = !isToExpire;
        EndOnceAllIsSaid(session);
    }

    /// <summary>
    /// Returns the request IDs of acquires with a minimum hold time or a job run whose grants, if any, no caller
    /// received.
    /// </summary>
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

    /// <summary>
    /// Ends a locally lost session in the cluster after its remaining operations complete. Ending it earlier would
    /// discard their results.
    /// </summary>
    private void EndOnceAllIsSaid(Session session)
    {
        if (!session.IsToBeEnded || session.OpenOperations > 0)
            return;
        session.IsToBeEnded = false;
        EndOnCluster(session);
    }

    /// <summary>Ends a session on the client side, regardless of its state in the cluster.</summary>
    /// <param name="isOverInLog">
    /// Whether the session has ended in the log. If it has not, the result of a job run that finished earlier can still
    /// be reported in it.
    /// </param>
    private void Lose(Session session, string reason, bool isOverInLog = true)
    {
        bool wasAlive = session.IsAlive;
        // A replaced session that has no grants left is no longer needed, so its end is not a loss.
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
                    "The session was lost while the write was in flight. The write may or may not have been applied."));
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
            Lose(session, "The session is no longer needed.");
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
