namespace Coordinator.Replica.State;

/// <summary>
/// At which times runs of a job were due that have been started, in unix time. Invariant: no time that was added is ever missing. There are a few
/// ranges at most: of those that are nearest to each other one is made, and what lies between them counts as started too.
/// </summary>
/// <remarks>One time alone would not do: what a clock that was ahead has started would keep out all that is due until then.</remarks>
internal sealed class StartedTimes
{
    public const int RangesMax = 8;

    private readonly List<TimeRange> _ranges = [];

    /// <summary>In their order, apart from each other.</summary>
    public IReadOnlyList<TimeRange> Ranges => _ranges;

    public void Add(long ms) => Add(new TimeRange(ms, ms));

    public void Add(TimeRange range)
    {
        int at = _ranges.FindIndex(other => range.FromMs <= other.ToMs);
        if (at >= 0 && _ranges[at].FromMs <= range.FromMs)
            return;
        _ranges.Insert(at < 0 ? _ranges.Count : at, range);
        if (_ranges.Count > RangesMax)
            JoinNearest();
    }

    /// <summary>The last that is not later than <paramref name="ms"/>; 0: there is none.</summary>
    public long LastUpTo(long ms) => _ranges.FindLast(range => range.FromMs <= ms) is { FromMs: > 0 } last ? Math.Min(last.ToMs, ms) : 0;

    /// <summary><paramref name="ms"/>, or the first after it that is none of these.</summary>
    public long FirstFree(long ms)
    {
        foreach (TimeRange range in _ranges)
        {
            if (range.FromMs <= ms && ms <= range.ToMs)
                ms = range.ToMs + 1;
        }
        return ms;
    }

    private void JoinNearest()
    {
        int nearest = 1;
        for (int i = 2; i < _ranges.Count; i++)
        {
            if (GapBefore(i) < GapBefore(nearest))
                nearest = i;
        }
        _ranges[nearest - 1] = new TimeRange(_ranges[nearest - 1].FromMs, _ranges[nearest].ToMs);
        _ranges.RemoveAt(nearest);
    }

    private long GapBefore(int range) => _ranges[range].FromMs - _ranges[range - 1].ToMs;
}

/// <summary>Both ends are in it.</summary>
internal readonly record struct TimeRange(long FromMs, long ToMs);
