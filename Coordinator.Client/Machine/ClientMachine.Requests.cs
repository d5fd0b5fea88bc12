using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>Callers come and go.</summary>
internal sealed partial class ClientMachine
{
    /// <summary>Begins <paramref name="operation"/>; <paramref name="caller"/> is named in its completion.</summary>
    public void Submit(Operation operation, object caller, ClientInstant now)
    {
        Advance(now);
        operation.Id = _open.NewId();
        bool hasRoom = _callers.Add(operation, caller);
        if (IsStopping)
            _callers.Complete(operation, new Completion.Stopped());
        else if (!hasRoom)
            _callers.RefuseForRoom(operation);
        else
            Begin(operation);
        Work();
    }

    /// <summary>The caller no longer waits. It is told at once; what was sent is withdrawn in the background.</summary>
    public void Cancel(Operation operation, ClientInstant now)
    {
        Advance(now);
        if (operation.Caller is not null)
        {
            _callers.Complete(operation, new Completion.Cancelled());
            Withdraw(operation);
        }
        Work();
    }

    /// <summary>The cluster will not take the operation, which was not sent yet. Streams go on trying.</summary>
    public void Refuse(Operation operation, ErrorCode code, string message, ClientInstant now)
    {
        Advance(now);
        if (operation is { Caller: not null, Sends: 0 } and not (StreamOperation or ReleaseOperation or ReleaseLeaseOperation))
        {
            _callers.Complete(operation, new Completion.Refused(code, message));
            Withdraw(operation);
        }
        Work();
    }

    /// <summary>Ends the caller's wait as its time-out does: what was sent is withdrawn, and a release goes on.</summary>
    public void GiveUp(Operation operation, string reason, ClientInstant now)
    {
        Advance(now);
        // Its caller may wait for another release of the holding by now: the client's own, or that of another name.
        if (operation is ReleaseOperation { Caller: null } passed)
            operation = passed.Holding.Releasing.Find(release => release.Caller is not null) ?? operation;
        if (operation.Caller is not null)
            GiveUp(operation, reason);
        Work();
    }

    private void Begin(Operation operation)
    {
        if (operation.GiveUpAt == TimeSpan.MaxValue && operation is not ReleaseOperation { IsPatient: true })
            operation.GiveUpAt = _clock.Monotonic + _options.RequestTimeout;
        switch (operation)
        {
            case { Scope: { } scope } when IsElsewhere(scope):
                _callers.Complete(operation, new Completion.Elsewhere(scope));
                break;
            case GreetOperation greet:
                _greetings.Begin(greet);
                break;
            case QueryOperation query:
                _open.Add(query);
                break;
            case ClusterOperation cluster:
                cluster.Frame = new ClientFrame { CorrelationId = cluster.Id, Cluster = cluster.Request, TraceParent = cluster.TraceParent ?? "" };
                _open.Add(cluster);
                break;
            case AcquireOperation acquire:
                _holdings.BeginAcquire(acquire);
                break;
            case ReleaseOperation release:
                _holdings.BeginRelease(release);
                break;
            case HoldingOperation holding:
                _holdings.BeginOperation(holding);
                break;
            case LeaseOperation lease:
                _leases.Begin(lease);
                break;
            case CommandOperation command:
                _open.Enqueue(command);
                break;
            // However long the cluster is away: a watcher waits for it.
            case StreamOperation stream:
                stream.GiveUpAt = TimeSpan.MaxValue;
                _open.Add(stream);
                break;
        }
    }

    private void OnDue(Operation operation)
    {
        if (operation.Caller is not null && operation is AcquireOperation acquire && _holdings.OnAcquireDue(acquire))
            return;
        if (operation.Caller is not null && _clock.Monotonic >= operation.GiveUpAt)
            GiveUp(operation, $"{WhyGivenUp(operation)} {_link.Trouble}".TrimEnd());
        if (_open.Contains(operation) && _open.LookAt(operation))
        {
            // It answers others, but perhaps it can't reach a quorum, and another silo can.
            DropLink($"It left a request unanswered for {_options.RequestTimeout}.");
            _open.Arm(operation);
        }
    }

    private string WhyGivenUp(Operation operation) => operation is AcquireOperation acquire && _clock.Monotonic >= acquire.WaitEnd
        ? "The wait is over, and the cluster has not answered."
        : $"The cluster did not answer within {_options.RequestTimeout}.";

    private void GiveUp(Operation operation, string trouble)
    {
        _callers.Complete(operation, operation switch
        {
            WriteOperation { Sends: > 0 } => new Completion.OutcomeUnknown(
                $"{trouble} The write was sent: it may or may not have happened."),
            ClusterOperation { Sends: > 0, IsChange: true } => new Completion.OutcomeUnknown(
                $"{trouble} The change was sent: it may or may not have happened. It is safe to repeat."),
            HoldingOperation { IsDowngrade: true } => new Completion.OutcomeUnknown(
                $"{trouble} The lock counts as shared, and the client completes the downgrade in the background."),
            HoldingOperation { Sends: > 0 } or RenewLeaseOperation { Sends: > 0 } or ReleaseLeaseOperation { Lease: null, Sends: > 0 } =>
                new Completion.OutcomeUnknown($"{trouble} The request was sent: it may or may not have been done."),
            ReleaseOperation or ReleaseLeaseOperation { Lease: not null } => new Completion.Released(),
            _ => new Completion.TimedOut(trouble, _link.Refusal),
        });
        Withdraw(operation);
    }

    /// <summary>Nobody waits for <paramref name="operation"/> any more.</summary>
    private void Withdraw(Operation operation)
    {
        switch (operation)
        {
            case AcquireOperation acquire:
                _holdings.Withdraw(acquire);
                break;
            // Goes on until answered: the name should not stay taken until the end of the session.
            case ReleaseOperation:
            case ReleaseLeaseOperation:
            // The handle already counts as shared.
            case HoldingOperation { IsDowngrade: true }:
            // What it may have been granted is given back, as soon as that is known.
            case AcquireLeaseOperation { Sends: > 0 }:
                _open.Arm(operation);
                break;
            case GreetOperation greet:
                _greetings.Withdraw(greet);
                break;
            case StreamOperation stream:
                _streams.Withdraw(stream);
                break;
            default:
                _open.Withdraw(operation);
                _holdings.GiveUpHandOver(operation);
                break;
        }
    }
}
