using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>Leases: granted at once or not at all, renewed by the machine, lost at their own deadline (rule 13).</summary>
internal sealed class Leases(MachineOptions options, MachineClock clock, EffectList effects, Callers callers, OpenOperations open)
{
    private readonly TimerHeap<Lease> _timers = new();

    // Those whose renewal is due, until there is a link.
    private readonly List<Lease> _toRenew = [];

    public bool IsAny => _timers.Count > 0;

    // Without a session nobody else looks at the wall clock.
    public TimeSpan NextDue => IsAny ? Earlier(_timers.NextDue, clock.WallLookDue) : TimeSpan.MaxValue;

    public void Begin(LeaseOperation operation)
    {
        // A lost lease that the client renewed is already released or left to expire. Any other lease may have been
        // renewed by its id and outlive the local deadline, so its release is always sent.
        if (operation is ReleaseLeaseOperation { Lease: { IsOver: true, IsRenewed: true } })
        {
            callers.Complete(operation, new Completion.Released());
            return;
        }
        if (operation is RenewLeaseOperation { Lease.IsOver: true })
        {
            callers.Complete(operation, new Completion.Refused(ErrorCode.LeaseNotFound, ErrorText.Of(ErrorCode.LeaseNotFound)));
            return;
        }
        if (operation is ReleaseLeaseOperation { Lease: { IsOver: false } released })
            End(released);
        operation.Frame = open.NewFrame(operation);
        operation.Frame.Command = operation.MakeCommand();
        open.Add(operation);
    }

    /// <summary>The cluster's word on it, which is none of "later" or "elsewhere".</summary>
    public void OnAnswer(LeaseOperation operation, CommandAnswer answer, CommandResult result)
    {
        // What may be over is not handed out. Asked for again it is the same lease, renewed.
        if (operation is AcquireLeaseOperation { Caller: not null } late && result.Outcome == Outcome.Granted
            && clock.Now.Since(late.LastSent) >= options.Validity(late.Ttl))
        {
            open.RetryLater(late);
            return;
        }
        switch (operation)
        {
            case AcquireLeaseOperation acquire:
                OnAcquired(acquire, answer, result);
                break;
            case RenewLeaseOperation renew:
                OnRenewed(renew, answer, result);
                break;
            default:
                callers.Complete(operation, new Completion.Answered(answer));
                break;
        }
        open.Close(operation);
    }

    private void OnAcquired(AcquireLeaseOperation acquire, CommandAnswer answer, CommandResult result)
    {
        if (result is not { Error: ErrorCode.Ok, Outcome: Outcome.Granted })
        {
            bool isTaken = result.Outcome == Outcome.NotAcquired || result.Error == ErrorCode.LockNotAcquired;
            callers.Complete(acquire, isTaken ? new Completion.NotAcquired() : new Completion.Refused(result.Error, answer.Message, result.Quota));
            return;
        }
        if (acquire.Caller is null)
        {
            Begin(new ReleaseLeaseOperation(acquire.Name, result.Token, null) { Id = open.NewId() });
            return;
        }
        Lease lease = new(acquire.Name, result.Token, acquire.Ttl, acquire.IsRenewed)
        {
            HasDelay = acquire.HasDelay,
            // A repeat with the same nonce has renewed it: what came in on this link answers the last sending.
            Lifetime = options.LifetimeFrom(acquire.LastSent, options.Validity(acquire.Ttl)),
        };
        SetTimer(lease);
        callers.Complete(acquire, new Completion.Leased(lease));
    }

    private void OnRenewed(RenewLeaseOperation renew, CommandAnswer answer, CommandResult result)
    {
        callers.Complete(renew, new Completion.Answered(answer));
        if (renew.Lease is not { IsOver: false } lease)
            return;
        if (lease.Renewal == renew)
            lease.Renewal = null;
        if (result.Error != ErrorCode.Ok)
        {
            Lose(lease, $"Its renewal was refused: {result.Error}.");
            return;
        }
        lease.Lifetime = lease.Lifetime.RenewedAt(renew.LastSent, options.Validity(lease.Ttl));
        SetTimer(lease);
        effects.Add(new ClientEffect.LeaseExtended(lease, lease.Lifetime));
    }

    public void SendDueRenewals()
    {
        foreach (Lease lease in _toRenew)
        {
            lease.IsRenewalDue = false;
            if (lease.IsOver)
                continue;
            if (lease.RenewalDueIn(clock.Now) <= TimeSpan.Zero)
            {
                if (lease.Renewal is { } earlier)
                    open.Close(earlier);
                lease.Renewal = new RenewLeaseOperation(lease.Name, lease.Id, lease) { Id = open.NewId() };
                lease.RenewalSentAt = clock.Monotonic;
                Begin(lease.Renewal);
            }
            SetTimer(lease);
        }
        _toRenew.Clear();
    }

    /// <summary>The wall clock may have gone another way than the monotonic one.</summary>
    public void SetTimersAnew()
    {
        foreach (Lease lease in _timers.ToArray())
            SetTimer(lease);
    }

    private void SetTimer(Lease lease)
    {
        TimeSpan dueIn = lease.Lifetime.LossDueIn(clock.Now);
        if (!lease.IsRenewalDue)
            dueIn = Earlier(dueIn, lease.RenewalDueIn(clock.Now));
        _timers.Arm(lease, clock.Monotonic + dueIn);
    }

    public void LoseOverdue()
    {
        while (_timers.TakeDue(clock.Monotonic) is { } lease)
        {
            if (lease.Lifetime.IsOver(clock.Now))
            {
                GiveUp(lease, lease.Lifetime.WhyOver(clock.Now, "No renewal was answered before its deadline."));
                continue;
            }
            lease.IsRenewalDue = true;
            _toRenew.Add(lease);
            SetTimer(lease);
        }
    }

    /// <summary>As a session that is given up. What others may renew, or is to keep everybody out for a while, expires.</summary>
    public void GiveUp(Lease lease, string reason)
    {
        Lose(lease, reason);
        if (lease is { IsRenewed: true, HasDelay: false })
            ReleaseOnCluster(lease);
    }

    private void ReleaseOnCluster(Lease lease) =>
        Begin(new ReleaseLeaseOperation(lease.Name, lease.Id, null) { Id = open.NewId() });

    private void Lose(Lease lease, string reason, bool isStopping = false)
    {
        End(lease);
        effects.Add(new ClientEffect.LeaseLost(lease, reason));
        effects.Log(new ClientEvent.LeaseLost(lease.Name, lease.Id, reason, isStopping));
    }

    private void End(Lease lease)
    {
        lease.IsOver = true;
        _timers.Remove(lease);
        if (lease.Renewal is { } renewal)
            open.Close(renewal);
    }

    /// <summary>The client stops: holders hear of it first, then the cluster. What others may renew lives on.</summary>
    public void Stop()
    {
        foreach (Lease lease in _timers.ToArray())
        {
            Lose(lease, "The client was disposed.", isStopping: true);
            if (lease.IsRenewed)
                ReleaseOnCluster(lease);
        }
    }
}
