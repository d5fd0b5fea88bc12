using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Diagnoses long-waiting acquire requests that might be deadlocked on this client's own locks. Such a request is
/// logged and continues to wait, because another task might release the lock. It is rejected instead if the caller has
/// set <c>RejectDeadlock</c>, which declares that no other task uses the session.
/// </summary>
internal sealed class DeadlockDiagnoser(
    ClientStateMachineOptions options, ClientStateMachineClock clock, PendingClientEffects effects, PendingOperations operations)
{
    public void DiagnoseLongWait(AcquireOperation acquire)
    {
        if (FindOwnBlocker(acquire) is { } held)
            effects.Log(new ClientDiagnosticEvent.OwnHoldingAwaited(held.Name, held.Token, held.Request.Label));
        // Skip elections, because a candidate is expected to wait for the leader and continues its other work.
        else if (acquire is { Session: { IsAlive: true, Holdings.Count: > 0 }, IsResolved: false, Request.Kind: not HoldingKind.Election })
            Search(new DeadlockCycleSearch(acquire));
    }

    private static HeldGrant? FindOwnBlocker(AcquireOperation acquire) =>
        acquire.IsInLocalQueue || acquire.Session is null
            ? acquire.Queues.Where(queue => !queue.Admits(acquire)).SelectMany(queue => queue.Holdings)
                .FirstOrDefault(held => held != acquire.Upgrades)
            : null;

    /// <summary>
    /// Returns whether the request would wait for a lock that this client holds and that no other task can release.
    /// </summary>
    public static bool IsOwnDeadlock(AcquireOperation acquire, LocalWaitQueues queues) =>
        !acquire.Request.IsConcurrent && FindOwnBlocker(acquire) is not null && !queues.HasWaiters;

    private void Search(DeadlockCycleSearch search) => Begin(search, search.Begin());

    private void Begin(DeadlockCycleSearch search, Query query) =>
        operations.Add(new QueryOperation(query) { Id = operations.NewId(), Searches = search });

    public void OnSearched(DeadlockCycleSearch search, QueryAnswer response)
    {
        if (search.Acquire is not { Caller: not null, Session.IsAlive: true })
            return;
        if (search.Take(response) is { } next)
            Begin(search, next);
        else if (search.Found is { } cycle)
            OnCycleFound(search.Acquire, cycle);
    }

    /// <summary>
    /// Logs a cycle only if a later search finds it again. The locks and waits of a killed process can form a cycle,
    /// which ends when the session of that process expires.
    /// </summary>
    private void OnCycleFound(AcquireOperation acquire, string cycle)
    {
        if (acquire.SuspectedCycle == cycle)
        {
            effects.Log(new ClientDiagnosticEvent.CycleFound(acquire.Request.Names[0], cycle));
        }
        else if (acquire is { IsResolved: false, IsTrying: false })
        {
            (acquire.SuspectedCycle, acquire.IsLongAt) = (cycle, clock.Monotonic + 2 * options.SessionTtl);
            operations.Arm(acquire);
        }
    }
}
