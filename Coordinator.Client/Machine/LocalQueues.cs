using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// The client's queues, one for each resource that it holds or requests. A request for several locks waits in all of
/// their queues and can be passed as at the server (rule 20). Invariant: apart from upgrades, at most
/// <see cref="MachineOptions.OpenRequestsMax"/> acquires wait at the server, each in a wait slot.
/// </summary>
internal sealed class LocalQueues(MachineOptions options, MachineClock clock, Callers callers, OpenOperations open)
{
    private static readonly TimeSpan ReservationDelay = TimeSpan.FromMicroseconds(ReservationRules.DelayUs);

    private readonly Dictionary<ResourceKey, LocalQueue> _queues = [];
    private readonly LinkedList<AcquireOperation> _needSlot = new();
    private int _usedSlots;

    /// <summary>The acquires that wait in the client, once for each queue that they are in.</summary>
    public IEnumerable<AcquireOperation> Waiting => _queues.Values.SelectMany(queue => queue.Waiting.Concat(queue.Tries));

    /// <summary>The <see cref="LocalQueue.Tries"/> of all queues, in order of arrival.</summary>
    public LinkedList<AcquireOperation> Tries { get; } = new();

    public long LastArrival { get; private set; }

    /// <summary>Whether any acquire is waiting, in the client or at the server.</summary>
    public bool IsAnybodyWaiting => _queues.Values.Any(queue => queue.Acquires.Count > 0 || queue.Waiting.Count > 0);

    public long NextArrival() => ++LastArrival;

    public LocalQueue[] Of(AcquireRequest request)
    {
        LocalQueue[] queues = new LocalQueue[request.Names.Count];
        for (int i = 0; i < queues.Length; i++)
        {
            ResourceKey key = request.KeyOf(i);
            if (!_queues.TryGetValue(key, out LocalQueue? queue))
                _queues.Add(key, queue = new LocalQueue(key));
            queues[i] = queue;
        }
        return queues;
    }

    /// <summary>Queues the acquire in order of arrival, or at the head if it is an upgrade.</summary>
    public void Enter(AcquireOperation acquire)
    {
        foreach (LocalQueue queue in acquire.Queues)
        {
            acquire.Places.Add(
                acquire.IsTrying ? queue.Tries.AddLast(acquire)
                : acquire.Upgrades is not null ? queue.Waiting.AddFirst(acquire)
                : Insert(queue.Waiting, acquire));
        }
        if (acquire.IsTrying)
            acquire.Places.Add(Tries.AddLast(acquire));
        open.Arm(acquire);
    }

    public void Leave(AcquireOperation acquire)
    {
        foreach (LinkedListNode<AcquireOperation> place in acquire.Places)
            place.List!.Remove(place);
        acquire.Places.Clear();
        StopWaitingForSlot(acquire);
        open.Disarm(acquire);
    }

    /// <summary>Returns whether the acquire can go to the cluster now. The acquire need not be queued.</summary>
    public bool CanGo(AcquireOperation acquire) =>
        acquire.Queues.All(queue => queue.Admits(acquire))
        && (!NeedsSlot(acquire) || HasSlotFor(acquire) || (acquire.SlotPlace is null && !IsAdditionalWait(acquire)))
        && acquire.Queues.All(queue => PassesWaiters(queue, acquire));

    /// <summary>
    /// Returns whether the waiter requests several locks and does not reserve them now. The client cannot distinguish
    /// its tasks, so every caller passes a waiter that is blocked by an earlier caller.
    /// </summary>
    public bool CanBePassed(AcquireOperation waiter) => waiter.Request.Names.Count > 1
        && (clock.Monotonic - waiter.ArrivedAt < ReservationDelay || waiter.YieldedAt == clock.Monotonic
            || waiter.Places.Exists(place => place.Previous is not null)
            || waiter.Queues.Any(queue => queue.Acquires.Exists(other => other.Arrival < waiter.Arrival)
                || (queue.IsInUse && queue.Holdings.Exists(held => held.Arrival < waiter.Arrival))));

    /// <summary>Removes and returns the first waiter of the queue that can go to the cluster now.</summary>
    public AcquireOperation? TakeNext(LocalQueue queue)
    {
        for (LinkedListNode<AcquireOperation>? node = queue.Waiting.First; node is { Value: var next }; node = node.Next)
        {
            if (CanGo(next))
            {
                Leave(next);
                return next;
            }
            if (!CanBePassed(next) || queue.IsClosed)
                break;
        }
        return null;
    }

    /// <summary>
    /// Gives the acquire a wait slot, or makes it a probe if none is free. A free lock therefore never waits for a
    /// slot.
    /// </summary>
    public void TakeSlot(AcquireOperation acquire)
    {
        acquire.HasWaitSlot = NeedsSlot(acquire) && HasSlotFor(acquire);
        acquire.IsProbe = NeedsSlot(acquire) && !acquire.HasWaitSlot;
        if (acquire.HasWaitSlot)
            _usedSlots++;
    }

    public void ReleaseSlot(AcquireOperation acquire)
    {
        if (acquire.HasWaitSlot)
            _usedSlots--;
        acquire.HasWaitSlot = false;
    }

    public void WaitForSlot(AcquireOperation acquire) => acquire.SlotPlace = _needSlot.AddLast(acquire);

    public void StopWaitingForSlot(AcquireOperation acquire)
    {
        if (acquire.SlotPlace is { } place)
            _needSlot.Remove(place);
        acquire.SlotPlace = null;
    }

    /// <summary>Returns the next acquire that waits for a slot, if a slot is free.</summary>
    public AcquireOperation? TakeNextForSlot()
    {
        if (_usedSlots >= options.OpenRequestsMax || _needSlot.First is not { Value: var next })
            return null;
        StopWaitingForSlot(next);
        return next;
    }

    /// <summary>
    /// Queues a request for several locks that has left the server to let other callers pass. It goes to the end, and
    /// the first request for a single lock goes to the head, where no other request for several locks can block it
    /// again.
    /// </summary>
    public void EnterAfterYield(AcquireOperation acquire)
    {
        foreach (LocalQueue queue in acquire.Queues)
        {
            LinkedListNode<AcquireOperation>? single = queue.Waiting.First;
            while (single is { Value.Request.Names.Count: > 1 })
                single = single.Next;
            if (single is null)
                continue;
            queue.Waiting.Remove(single);
            queue.Waiting.AddFirst(single);
        }
        acquire.Arrival = NextArrival();
        Enter(acquire);
    }

    public void RemoveIfIdle(LocalQueue queue)
    {
        // A late cancel response can refer to a queue that was already removed. The name might have a new queue by now.
        if (queue.IsIdle && _queues.GetValueOrDefault(queue.Key) == queue)
            _queues.Remove(queue.Key);
    }

    /// <summary>
    /// Schedules a check of the remote waiter that local readers are yielding to. That waiter can leave the queue
    /// without any notification.
    /// </summary>
    public void LookForWaiters(IReadOnlyList<LocalQueue> queues)
    {
        foreach (LocalQueue queue in queues)
        {
            if (!queue.IsAwaited || queue.IsLookedAt)
                continue;
            queue.IsLookedAt = true;
            Query query = new() { Serializable = true, GetLock = new GetLock { Kind = queue.Key.Kind, Name = queue.Key.Name } };
            open.AddForLater(new QueryOperation(query) { Id = open.NewId(), LooksAt = queue, RetryAt = clock.Monotonic + MachineOptions.LookInterval });
        }
    }

    public void Stop()
    {
        foreach (AcquireOperation waiting in Waiting)
        {
            open.Disarm(waiting);
            callers.Complete(waiting, new Completion.Stopped());
        }
        _queues.Clear();
    }

    private static LinkedListNode<AcquireOperation> Insert(LinkedList<AcquireOperation> waiting, AcquireOperation acquire)
    {
        LinkedListNode<AcquireOperation>? later = waiting.Last?.Value.Arrival > acquire.Arrival ? waiting.First : null;
        while (later is not null && (later.Value.Upgrades is not null || later.Value.Arrival < acquire.Arrival))
            later = later.Next;
        return later is null ? waiting.AddLast(acquire) : waiting.AddBefore(later, acquire);
    }

    // An upgrade never waits for a slot, because the acquires in the slots may wait for its read lock.
    private static bool NeedsSlot(AcquireOperation acquire) => acquire is { IsTrying: false, Upgrades: null };

    private static bool IsAdditionalWait(AcquireOperation acquire) => acquire.Request.IsCounted && acquire.Queues[0].Acquires.Count > 0;

    // Busy semaphores leave half of the slots to other resources.
    private bool HasSlotFor(AcquireOperation acquire) => _usedSlots < options.OpenRequestsMax / (IsAdditionalWait(acquire) ? 2 : 1);

    private bool PassesWaiters(LocalQueue queue, AcquireOperation acquire) =>
        // The waiters may wait for the caller that upgrades or reenters.
        acquire.Upgrades is not null || (acquire.Request.IsReentrant && queue.Holdings.Count > 0)
        || acquire is { IsTrying: true, Request.IsCounted: true }
        || queue.Waiting.TakeWhile(ahead => ahead != acquire).All(ahead => CanBePassed(ahead) || queue.LetsJoin(acquire, ahead));
}
