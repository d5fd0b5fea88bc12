namespace Coordinator.Client.Partitions;

/// <summary>
/// Keeps the partitions that must leave a member running until a successor waits for their locks. A successor requests
/// locks only as fast as it starts their work, and thereby sets the pace. This class is pure. Invariant: the queue is
/// empty at the latest when the timeout has elapsed since the member began to stop.
/// </summary>
/// <remarks>A running member has no deadline, because stopping a partition early would only leave it unowned.</remarks>
internal sealed class PartitionHandoverQueue(TimeSpan timeout)
{
    /// <summary>A stopping member ends its wait if the awaited locks do not change for this long.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly HashSet<string> _waiting = [];
    private readonly List<string> _ready = [];
    private IReadOnlySet<string> _awaited = new HashSet<string>();
    private TimeSpan? _endsAt, _stallsAt;
    private TimeSpan _pollAt;
    private bool _isPolling, _isStopping;

    public TimeSpan NextDue { get; private set; } = TimeSpan.MaxValue;

    public void Add(string partition) => _waiting.Add(partition);

    public bool Remove(string partition) => _waiting.Remove(partition);

    /// <summary>Reports that the member is stopping. The time spent on earlier moves does not count.</summary>
    public void Stop() => (_isStopping, _stallsAt) = (true, null);

    /// <summary>Ends the wait of all partitions.</summary>
    public void Flush()
    {
        _ready.AddRange(_waiting.Order(StringComparer.Ordinal));
        _waiting.Clear();
    }

    /// <summary>Reports the partitions whose locks have a waiter, or null if the cluster does not list them.</summary>
    public void Observed(IReadOnlySet<string>? awaited, TimeSpan now)
    {
        (_isPolling, _pollAt) = (false, now + PollInterval);
        if (awaited is null)
        {
            Flush();
            return;
        }
        if (!awaited.SetEquals(_awaited))
            (_awaited, _stallsAt) = (awaited, now + StallTimeout);
        _ready.AddRange(awaited.Where(_waiting.Contains).Order(StringComparer.Ordinal));
        _waiting.ExceptWith(awaited);
    }

    /// <summary>Returns the partitions to stop now.</summary>
    public string[] Advance(TimeSpan now, List<PartitionMemberAction> steps)
    {
        NextDue = TimeSpan.MaxValue;
        if (_isStopping)
        {
            _endsAt ??= now + timeout;
            _stallsAt ??= now + StallTimeout;
            NextDue = _endsAt < _stallsAt ? _endsAt.Value : _stallsAt.Value;
        }
        if (NextDue <= now)
            Flush();
        if (_waiting.Count == 0)
        {
            (_stallsAt, NextDue) = (null, TimeSpan.MaxValue);
        }
        else if (!_isPolling && _pollAt <= now)
        {
            _isPolling = true;
            steps.Add(new PartitionMemberAction.ReadAwaited());
        }
        else if (!_isPolling && _pollAt < NextDue)
        {
            NextDue = _pollAt;
        }
        string[] ready = [.. _ready];
        _ready.Clear();
        return ready;
    }
}
