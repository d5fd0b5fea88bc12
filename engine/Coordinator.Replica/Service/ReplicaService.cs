using Coordinator.Contracts;

namespace Coordinator.Replica;

/// <summary>
/// Tracks whether this replica participates in the group, and ends pending work when it stops. Each pending request
/// then completes once, with whatever is known about its outcome.
/// </summary>
internal sealed class ReplicaService(
    ReplicaContext replica, Quiescence quiescence, LogTime time, StorageHistoryCheck history, CommandAnswers commands, Proposer proposer,
    ReadAnswers reads, WatchAnswers watches)
{
    private bool _isTakenOut;

    /// <summary>The reason why the replica is not running.</summary>
    public string? Detail { get; set; }

    public void Run()
    {
        replica.Service = ServiceState.Running;
        Detail = null;
        replica.Effects.LeadershipChanged = true;
    }

    /// <summary>Suspends the replica because a write has an unknown outcome (rule 4).</summary>
    public void Suspend(string why)
    {
        Halt(ServiceState.Suspended, why);
        replica.Effects.Reactivate = new ReactivationRequest(replica.Stored.Epoch, replica.Writes.AcknowledgedWriteSeq);
        replica.Effects.Persist = null;
        replica.Effects.WriteSnapshot = null;
    }

    /// <summary>Quarantines the replica because its storage was rolled back (rule 4).</summary>
    public void WentBack(string why)
    {
        if (HasEnded)
            return;
        history.WentBack(why);
        Halt(ServiceState.Quarantined, why);
    }

    public void Halt(ServiceState state, string why)
    {
        if (HasEnded)
            return;
        quiescence.EndService();
        replica.Service = state;
        Detail = why;
        commands.ServiceChanged();
        time.Stop();
        replica.Effects.LeadershipChanged = true;
        replica.Effects.Halted = HasEnded;
        reads.RefuseUnconfirmed();
        watches.RefuseParked();
        if (!HasEnded)
            return;
        reads.RefuseAll(ErrorCode.Stopping);
        commands.FailAll("This replica has stopped. The command may or may not have been executed.");
        proposer.Refuse();
    }

    /// <summary>Takes the replica out of service during a turn. The turn's messages and writes are discarded.</summary>
    public void TakeOut(ServiceState state, string why)
    {
        Halt(state, why);
        commands.FailApplying("This replica stopped before it applied the command.");
        _isTakenOut = true;
    }

    /// <summary>Stops the replica after an exception aborted the turn.</summary>
    public void Break(string why)
    {
        replica.Effects.DropWork();
        Halt(ServiceState.Stopped, why);
        commands.FailApplying("This replica failed while it was applying the command.");
    }

    /// <summary>
    /// Discards the turn's messages and writes after <see cref="TakeOut"/>. Call this before the end-of-turn steps that
    /// also run while the replica is out of service.
    /// </summary>
    public void DropWorkIfTakenOut()
    {
        if (_isTakenOut)
            replica.Effects.DropWork();
        _isTakenOut = false;
    }

    private bool HasEnded => replica.Service is ServiceState.Stopped or ServiceState.Quarantined;
}
