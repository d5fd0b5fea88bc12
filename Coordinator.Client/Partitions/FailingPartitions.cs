using Coordinator.Contracts;

namespace Coordinator.Client.Partitions;

/// <summary>
/// The partitions that a member asks the planner to move elsewhere. Invariant: the entry of a partition that has
/// moved expires, so the counts become even again after the failures stop.
/// </summary>
/// <param name="period">The first quarantine period. It doubles while the member keeps failing.</param>
internal sealed class FailingPartitions(TimeSpan period)
{
    private const int MaxPeriods = 16;

    private readonly HashSet<ulong> _ids = [];
    private TimeSpan _expiredAt;
    private int _doublings;
    private bool _isChanged;

    public IReadOnlySet<ulong> Ids => _ids;

    /// <summary>The time at which <see cref="Expire"/> must be called.</summary>
    public TimeSpan NextDue { get; private set; } = TimeSpan.MaxValue;

    public bool TakeChanged()
    {
        (bool isChanged, _isChanged) = (_isChanged, false);
        return isChanged;
    }

    public void Add(string partition) => _isChanged |= _ids.Add(PartitionSet.IdOf(partition));

    public void Remove(string partition) => _isChanged |= _ids.Count > 0 && _ids.Remove(PartitionSet.IdOf(partition));

    public void KeepOnly(PartitionSet known) => _isChanged |= _ids.RemoveWhere(id => !known.Contains(id)) > 0;

    /// <summary>Reports that a partition has left the member, which starts the quarantine if it was failing.</summary>
    public void Left(string partition, TimeSpan now)
    {
        if (NextDue != TimeSpan.MaxValue || _ids.Count == 0 || !_ids.Contains(PartitionSet.IdOf(partition)))
            return;
        if (now - _expiredAt > MaxPeriods * period)
            _doublings = 0;
        NextDue = now + ExponentialBackoff.GetDelay(period, MaxPeriods * period, _doublings++);
    }

    /// <summary>Ends the quarantine of all partitions that the member no longer has.</summary>
    public void Expire(IEnumerable<string> kept, TimeSpan now)
    {
        _ids.IntersectWith(kept.Select(PartitionSet.IdOf));
        (_isChanged, _expiredAt, NextDue) = (true, now, TimeSpan.MaxValue);
    }
}
