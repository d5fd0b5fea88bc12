using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Determines whether a long-waiting acquire request is part of a deadlock that involves this client. The search sends
/// one query at a time to the cluster. It first finds the sessions that wait for this client's locks, and then follows
/// the chain of waiting sessions. Invariant: the number of queries is bounded.
/// </summary>
internal sealed class DeadlockCycleSearch(AcquireOperation acquire)
{
    private const int MaxReads = 64;

    private readonly long _self = acquire.Session!.Id;

    // The sessions that must release a resource before the acquire request can be granted. Each session ID maps to the
    // name of that resource. A waiter that is ahead in the queue does not count, because its other waits do not delay
    // its turn.
    private readonly Dictionary<long, string> _ahead = [];
    private readonly Dictionary<long, Step> _reached = [];
    private readonly Queue<(Query Query, Step? Step)> _toRead = new();
    private Step? _reading;
    private int _reads;

    public AcquireOperation Acquire { get; } = acquire;

    /// <summary>A readable description of the cycle, or <see langword="null"/> if no cycle has been found.</summary>
    public string? Found { get; private set; }

    public Query Begin() =>
        new() { Serializable = true, GetWait = new GetWait { SessionId = _self, RequestId = Acquire.Slot!.RequestId } };

    /// <summary>Processes the response to the previous query.</summary>
    /// <returns>The next query, or <see langword="null"/> if the search is complete.</returns>
    public Query? Take(QueryAnswer response)
    {
        if (_reads++ == 0)
            BeginWith(response);
        foreach (SessionInfo session in response.Sessions)
        {
            foreach (SessionHolding held in session.Holdings)
                Read(held.Kind, held.Name, _reading);
        }
        if (_reads > 1)
        {
            foreach (LockInfo resource in response.Locks)
                Follow(resource);
        }
        if (Found is not null || _reads >= MaxReads || _ahead.Count == 0 || !_toRead.TryDequeue(out (Query Query, Step? Step) next))
            return null;
        _reading = next.Step;
        return next.Query;
    }

    /// <summary>
    /// Returns whether a waiter depends on the given holder. A waiter for a semaphore, such as a standby instance, does
    /// not if the other holders can release enough permits.
    /// </summary>
    private static bool MustRelease(LockInfo resource, long session, int permits) => resource.Kind != HoldingKind.Semaphore
        || resource.Limit - resource.Holders.Where(holder => holder.SessionId == session).Sum(holder => holder.Permits) < permits;

    private void BeginWith(QueryAnswer response)
    {
        foreach (LockInfo resource in response.Locks)
        {
            foreach (long session in resource.Holders.Select(holder => holder.SessionId))
            {
                if (session != 0 && session != _self && MustRelease(resource, session, Acquire.Request.Permits))
                    _ahead.TryAdd(session, resource.Name);
            }
        }
        // In a burst, many requests wait only for a busy server, and the session holds up to a thousand locks.
        if (_ahead.Count == 0)
            return;
        foreach (HeldGrant holding in Acquire.Session!.Holdings)
        {
            foreach (string name in holding.Request.Names)
                Read(holding.Request.Kind, name, null);
        }
    }

    /// <summary>
    /// Queues a read of a resource's waiters. Elections are skipped, because a waiting candidate is not blocked.
    /// </summary>
    private void Read(HoldingKind kind, string name, Step? holder)
    {
        if (kind != HoldingKind.Election)
            _toRead.Enqueue((new Query { Serializable = true, GetLock = new GetLock { Kind = kind, Name = name } }, holder));
    }

    private void Follow(LockInfo resource)
    {
        foreach (LockWaiter waiter in resource.Waiters)
        {
            Step step = new(waiter.SessionId, resource.Name, _reading);
            if (waiter.SessionId == _self || !MustRelease(resource, _reading?.Session ?? _self, waiter.Permits) || !_reached.TryAdd(waiter.SessionId, step))
                continue;
            if (_ahead.TryGetValue(waiter.SessionId, out string? wanted))
            {
                Found = $"This client is waiting for \"{wanted}\" behind {step}.";
                return;
            }
            Query holdings = new() { Serializable = true, GetSession = new GetSession { SessionId = waiter.SessionId } };
            _toRead.Enqueue((holdings, step));
        }
    }

    /// <summary>One link in a chain of waiting sessions.</summary>
    /// <param name="Behind">
    /// The link of the session that blocks this session, or <see langword="null"/> if this client blocks this session.
    /// </param>
    private sealed record Step(long Session, string Name, Step? Behind)
    {
        public override string ToString() =>
            $"session {Session}, which is waiting for \"{Name}\" behind {Behind?.ToString() ?? "this client"}";
    }
}
