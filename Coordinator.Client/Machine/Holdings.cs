using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// All that the client's sessions hold and wait for, from a caller's acquire to the release's answer. Invariant: a wait ends only with the log's
/// word, or with its session (rule 16).
/// </summary>
internal sealed partial class Holdings(
    MachineOptions options, MachineClock clock, EffectList effects, Link link, SessionList sessions, Callers callers, OpenOperations open,
    StreamDelivery streams)
{
    private readonly LocalQueues _queues = new(options, clock, callers, open);
    private readonly HoldDeadlines _deadlines = new(options, clock);
    private readonly UnusedHoldings _unused = new(clock);

    /// <summary>Behind others of this client, and so not sent yet.</summary>
    public IEnumerable<AcquireOperation> WaitingHere => _queues.Waiting;

    public TimeSpan NextDue => _deadlines.NextDue;

    public void SetTimersAnew() => _deadlines.SetTimersAnew();

    /// <summary>The log's word on a command, which is none of "later" or "elsewhere".</summary>
    public void OnAnswer(CommandOperation command, CommandAnswer answer, CommandResult result)
    {
        switch (command)
        {
            case AcquireOperation acquire:
                OnAcquireAnswer(acquire, answer, result);
                break;
            case CancelOperation cancel:
                OnCancelAnswer(cancel, result);
                break;
            // A holding that can't be released would stay for as long as the session lives: never given up.
            case ReleaseOperation when !ErrorRules.MeansNotHeld(result.Error):
                effects.Log(new ClientEvent.ReleaseRefused(result.Error, answer.Message));
                open.Reissue(command);
                break;
            case ReleaseOperation release:
                EndRelease(release);
                break;
            case HoldingOperation operation:
                OnOperationAnswer(operation, answer);
                break;
            case MarkOperation mark:
                OnMarked(mark, result);
                break;
        }
    }

    /// <summary>What was asked here, and by no caller, is answered.</summary>
    public void OnAnswer(QueryOperation query, QueryAnswer answer)
    {
        if (query.Measures is { } mark)
            OnMeasured(mark, answer);
        else if (query.Searches is { } search)
            OnSearched(search, answer);
        else if (query == _quorumCheck)
            OnQuorumChecked(hasQuorum: true);
        else if (query.LooksAt is { } queue)
            OnLooked(queue, answer.Locks.Any(info => info.Waiters.Count > 0));
    }

    /// <inheritdoc cref="OnAnswer(QueryOperation, QueryAnswer)"/>
    public void OnRefused(QueryOperation query)
    {
        if (query.Measures?.Holding is { Node: not null } unmeasured)
            Lose(unmeasured, "What is left of its maximum hold could not be read.", isOverInLog: false);
        if (query.LooksAt is { } queue)
            OnLooked(queue, isAwaited: false);
        if (query == _quorumCheck)
            OnQuorumChecked(hasQuorum: false);
    }

    public void Stop() => _queues.Stop();
}
