using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Decides tries that meet other callers of this client. Invariant: a try that is behind an unanswered acquire fails
/// only after the cluster has responded, so an outage is not reported as a lock that is held.
/// </summary>
internal sealed partial class Holdings
{
    // One linearizable read serves all tries that started before it was sent. Checks are numbered from 1.
    private QueryOperation? _quorumCheck;
    private long _startedChecks;
    private long _passedCheck;

    private void BeginTry(AcquireOperation acquire)
    {
        acquire.QuorumCheck = _startedChecks + 1;
        if (Decide(acquire))
            return;
        _queues.Enter(acquire);
        UpdateQuorumCheck();
    }

    /// <summary>Sends the try to the cluster or fails it, unless its result depends on an open request.</summary>
    /// <returns>Whether the try was sent or failed.</returns>
    private bool Decide(AcquireOperation acquire)
    {
        bool canGo = _queues.CanGo(acquire);
        if (!canGo && IsUndecided(acquire))
            return false;
        _queues.Leave(acquire);
        if (canGo)
            PassOn(acquire);
        else
            callers.Complete(acquire, FailureOfTry(acquire));
        foreach (LocalQueue queue in acquire.Queues)
            _queues.RemoveIfIdle(queue);
        UpdateQuorumCheck();
        return true;
    }

    private bool IsUndecided(AcquireOperation acquire) =>
        !link.IsClusterAway && !acquire.Queues.Any(queue => queue.IsInUse) && acquire.Queues.Any(queue => queue.Acquires.Count > 0)
        && (acquire.QuorumCheck > _passedCheck || !acquire.Queues.Any(queue => queue.HasRivalOf(acquire)));

    private Completion FailureOfTry(AcquireOperation acquire) => link.IsClusterAway && !acquire.Queues.Any(queue => queue.IsInUse)
        ? new Completion.TimedOut($"The cluster is unreachable. {link.Trouble}", link.Refusal)
        : new Completion.NotAcquired();

    private void ServeTries(LocalQueue queue)
    {
        for (LinkedListNode<AcquireOperation>? node = queue.Tries.First; node is { Value: var next };)
        {
            // Deciding a try can serve this queue recursively, which invalidates the node.
            if (Decide(next))
                node = queue.Tries.First;
            // An undecided try of this lock alone waits for an acquire in this queue, whose end serves the queue again.
            else
                node = next.Request.Names.Count == 1 ? null : node.Next;
        }
    }

    /// <summary>Starts a check if the newest try needs one, and withdraws a check that no try needs.</summary>
    private void UpdateQuorumCheck()
    {
        if (_queues.Tries.Count == 0 && _quorumCheck is { } unneeded)
        {
            _quorumCheck = null;
            open.Withdraw(unneeded);
        }
        else if (_quorumCheck is null && _queues.Tries.Last?.Value.QuorumCheck > _startedChecks)
        {
            _startedChecks++;
            // Every caller is allowed to make this small read, whether or not the session exists.
            _quorumCheck = new QueryOperation(new Query { GetSession = new GetSession { SessionId = 1 } }) { Id = open.NewId() };
            open.Add(_quorumCheck);
        }
    }

    private void OnQuorumChecked(bool hasQuorum)
    {
        _quorumCheck = null;
        if (hasQuorum)
            _passedCheck = _startedChecks;
        foreach (AcquireOperation acquire in _queues.Tries.ToArray())
        {
            if (acquire.IsInLocalQueue)
                Decide(acquire);
        }
        UpdateQuorumCheck();
    }

    /// <summary>
    /// Returns whether the server rejected a try only because the session was making another try, which waited for a
    /// cached lock. The rejected try can share the result of that try.
    /// </summary>
    private bool MetAnotherTry(AcquireOperation acquire, CommandResult result) =>
        result is { Error: ErrorCode.LockAlreadyHeld, Token: 0 } && acquire is { IsTrying: true, Upgrades: null, Queues: [var queue] }
        && queue.OccupantCount > 1 && queue.Acquires.TrueForAll(other => other.IsTrying)
        && clock.Monotonic < acquire.WaitEnd + options.LastAnswerMax;
}
