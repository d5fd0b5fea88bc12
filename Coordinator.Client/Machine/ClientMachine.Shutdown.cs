namespace Coordinator.Client.Machine;

/// <summary>The end: holders hear of it first, then the cluster, for a bounded time.</summary>
internal sealed partial class ClientMachine
{
    private TimeSpan _stopBy = TimeSpan.MaxValue;
    private bool _stopped;

    /// <summary>It was shut down, and may still tell the cluster so.</summary>
    public bool IsStopping => _stopBy != TimeSpan.MaxValue;

    /// <summary>Ends all sessions and stops, or gives up telling the cluster after a while.</summary>
    public void Shutdown(ClientInstant now)
    {
        Advance(now);
        if (IsStopping)
            return;
        _stopBy = _clock.Monotonic + _options.ShutdownMax;
        _move.Cancel();
        StopAll();
        Work();
    }

    private void StopAll()
    {
        foreach (Session session in _sessions.ToArray())
            StopSession(session);
        foreach (Operation operation in _open.InOrder())
        {
            _callers.Complete(operation, new Completion.Stopped());
            // No session's end gives back a lease, nor tells how the run of a job ended.
            if (operation is not (EndSessionOperation or RevokeOperation or ReleaseOperation or ReleaseLeaseOperation or AcquireLeaseOperation { Sends: > 0 }))
                _open.Close(operation);
        }
        while (_open.FirstUnsent is { } unsent)
        {
            _callers.Complete(unsent, new Completion.Stopped());
            _open.Close(unsent);
        }
        _greetings.Stop();
        _holdings.Stop();
        _streams.Stop();
        _leases.Stop();
    }

    private void StopSession(Session session)
    {
        const string Reason = "The client was disposed.";
        // Who still works under it is not the cluster's to wait for any longer than for somebody who has died.
        bool isToExpire = session.Holdings.Any(holding => holding.IsLeftToExpire);
        if (isToExpire)
        {
            foreach (Holding other in session.Holdings.Where(holding => !holding.IsLeftToExpire).ToArray())
                _holdings.Lose(other, Reason, isOverInLog: false);
        }
        // Holders hear of it before the cluster does: no one else may hold it while they think they do.
        LoseAndEnd(session, Reason, isToExpire);
    }

    private void Stop()
    {
        _stopped = true;
        _link.Stop();
        _effects.Add(new ClientEffect.Stopped());
    }
}
