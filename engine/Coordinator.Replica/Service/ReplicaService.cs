using Coordinator.Contracts;

namespace Coordinator.Replica;

/// <summary>
/// Whether this replica takes part, and what ends when it doesn't any more. Invariant: whoever waits for it then hears what is known of
/// his request, once.
/// </summary>
internal sealed class ReplicaService(
    ReplicaContext replica, Quiescence quiescence, LogTime time, StorageHistoryCheck history, CommandAnswers commands, Proposer proposer,
    ReadAnswers reads, WatchAnswers watches)
{
    private bool _isTakenOut;

    /// <summary>Why, when it doesn't run.</summary>
    public string? Detail { get; set; }

    public void Run()
    {
        replica.Service = ServiceState.Running;
        Detail = null;
        replica.Effects.LeadershipChanged = true;
    }

    /// <summary>The fate of a write is open (rule 4).</summary>
    public void Suspend(string why)
    {
        Halt(ServiceState.Suspended, why);
        replica.Effects.Reactivate = new ReactivationRequest(replica.Stored.Epoch, replica.Writes.AcknowledgedWriteSeq);
        replica.Effects.Persist = null;
        replica.Effects.WriteSnapshot = null;
    }

    /// <summary>The storage is older than it once was (rule 4).</summary>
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
        commands.FailAll("This replica has stopped; the command may or may not have happened.");
        proposer.Refuse();
    }

    /// <summary>From within a turn: what that would have sent or written stays here.</summary>
    public void TakeOut(ServiceState state, string why)
    {
        Halt(state, why);
        commands.FailApplying("This replica has stopped before it applied the command.");
        _isTakenOut = true;
    }

    /// <summary>An exception ended the turn halfway.</summary>
    public void Break(string why)
    {
        replica.Effects.DropWork();
        Halt(ServiceState.Stopped, why);
        commands.FailApplying("This replica broke while it applied the command.");
    }

    /// <summary>Before anything of the turn's end that a replica does which takes no part.</summary>
    public void DropWorkIfTakenOut()
    {
        if (_isTakenOut)
            replica.Effects.DropWork();
        _isTakenOut = false;
    }

    private bool HasEnded => replica.Service is ServiceState.Stopped or ServiceState.Quarantined;
}
