using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Handles the releases that the leader acknowledges before it writes them. Such a release stays open until it is known
/// to be committed (safety rule 32).
/// </summary>
internal sealed partial class ClientStateMachine
{
    /// <summary>Whether the release of a lock or lease was requested but is not known to be committed.</summary>
    public bool HasOpenReleases => _open.All.Any(operation => operation is ReleaseOperation or ReleaseLeaseOperation);

    /// <summary>Requests the immediate commit of all open releases.</summary>
    public void CommitReleases(DualClockTimestamp now)
    {
        Advance(now);
        foreach (ReleaseOperation release in _open.InOrder().OfType<ReleaseOperation>())
            _open.Repeat(release);
        Work();
    }

    private void OnOrdered(ReleaseOperation release, CommandAnswer response)
    {
        _link.OnSuccess();
        OnServed(response.LeaderHint);
        bool isAccepted = release.Mode == ReleaseMode.Ordered && release.Session!.IsAlive
            && _open.Unconfirmed.TryAdd(release, response.Position?.Term ?? 0);
        (release.Mode, release.Failures) = (ReleaseMode.Repeated, 0);
        if (!isAccepted)
        {
            _open.Repeat(release);
            return;
        }
        _callers.Complete(release, new CallResult.Released());
        release.RetryAt = _clock.Monotonic + _options.ReleaseRepeatDelay;
        _open.Arm(release);
    }

    /// <summary>Closes the releases that were ordered before a command that is now committed.</summary>
    private void ConfirmReleases(CommandOperation command, CommandAnswer response)
    {
        while (_open.Unconfirmed.FindConfirmedBy(command, response.Position) is { } release)
        {
            Session session = release.Session!;
            _holdings.EndRelease(release);
            EndWhenDrained(session);
        }
    }

    /// <summary>Repeats the unconfirmed releases without further delay.</summary>
    private void RepeatReleases()
    {
        foreach (ReleaseOperation release in _open.Unconfirmed.All)
            _open.Repeat(release);
    }
}
