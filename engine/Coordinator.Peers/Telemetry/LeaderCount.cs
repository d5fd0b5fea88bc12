using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Grains;

/// <summary>
/// What the leader of a group has counted in its state. Invariant: it counts at most once a minute, only if somebody looks, and only if there is
/// anything to count; whoever looks never waits for it, and it wakes no group that rests.
/// </summary>
/// <param name="isAny">Whether there is anything to count.</param>
internal sealed class LeaderCount<T>(Func<ReplicaStatus, bool> isAny, Func<ReplicaMachine, T> count, TimeProvider time)
    where T : struct
{
    /// <summary>Whoever looks once a minute gets a new count each time.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(50);

    private volatile Counted? _last;

    /// <summary>Null: this leader has not counted yet.</summary>
    public T? Read(PeerLoop leader)
    {
        ReplicaStatus status = leader.Status;
        if (!isAny(status))
        {
            // Or it would be told as news when there is something to count again.
            _last = null;
            return default(T);
        }
        Counted? last = _last?.Term == status.Term ? _last : null;
        if (last is null || time.GetElapsedTime(last.At) >= Interval)
            leader.Post(replica => _last = new Counted(status.Term, time.GetTimestamp(), count(replica)));
        return last?.Value;
    }

    private sealed record Counted(Term Term, long At, T Value);
}
