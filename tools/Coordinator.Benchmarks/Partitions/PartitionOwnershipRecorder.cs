using System.Diagnostics;

namespace Coordinator.Benchmarks.Partitions;

/// <summary>Records which instance ran each partition at what time. This class is thread-safe.</summary>
internal sealed class PartitionOwnershipRecorder(int partitions)
{
    private const long Running = long.MaxValue;

    private readonly Lock _gate = new();
    private readonly List<Run>[] _runs = [.. Enumerable.Range(0, partitions).Select(_ => new List<Run>())];
    private long _changedAt;

    /// <summary>The timestamp of the latest start or stop.</summary>
    public long ChangedAt => Volatile.Read(ref _changedAt);

    public void Record(int instance, int partition, bool isStart, long at)
    {
        lock (_gate)
        {
            _changedAt = Math.Max(_changedAt, at);
            if (isStart)
                _runs[partition].Add(new Run(instance, at));
            else
                _runs[partition].Last(run => run.Instance == instance).End = at;
        }
    }

    /// <summary>Ends the runs whose stop an exited process did not report.</summary>
    public void Exited(int instance, long at)
    {
        lock (_gate)
        {
            foreach (Run run in _runs.SelectMany(runs => runs).Where(run => run.Instance == instance && run.End == Running))
                run.End = at;
        }
    }

    /// <summary>Returns how many partitions each of the instances runs now.</summary>
    public int[] CountsOf(IEnumerable<int> instances)
    {
        lock (_gate)
        {
            Dictionary<int, int> counts = new(_runs.SelectMany(runs => runs).Where(run => run.End == Running).CountBy(run => run.Instance));
            return [.. instances.Select(instance => counts.GetValueOrDefault(instance))];
        }
    }

    /// <summary>Whether every partition has exactly one owner now.</summary>
    public bool IsCovered()
    {
        lock (_gate)
            return _runs.All(runs => runs.Count(run => run.End == Running) == 1);
    }

    /// <summary>Summarizes the period from the given timestamp until now.</summary>
    public Summary Summarize(long since)
    {
        long now = Stopwatch.GetTimestamp(), longestGap = 0, coveredAt = since;
        int moves = 0, overlaps = 0;
        lock (_gate)
        {
            foreach (List<Run> runs in _runs)
            {
                Run? previous = null;
                long ownedUntil = since;
                bool hasBeenUnowned = false;
                foreach (Run run in runs.OrderBy(run => run.Start))
                {
                    if (run.Start >= since)
                    {
                        moves += previous is not null && previous.Instance != run.Instance ? 1 : 0;
                        overlaps += run.Start < ownedUntil ? 1 : 0;
                        Unowned(until: run.Start);
                    }
                    (previous, ownedUntil) = (run, Math.Max(ownedUntil, run.End));
                }
                Unowned(until: now);

                void Unowned(long until)
                {
                    if (until <= ownedUntil)
                        return;
                    longestGap = Math.Max(longestGap, until - ownedUntil);
                    coveredAt = hasBeenUnowned ? coveredAt : Math.Max(coveredAt, until);
                    hasBeenUnowned = true;
                }
            }
        }
        return new Summary(coveredAt, Stopwatch.GetElapsedTime(0, longestGap), moves, overlaps);
    }

    /// <summary>The changes of ownership in a period.</summary>
    /// <param name="CoveredAt">The timestamp by which each partition's first time without an owner had ended.</param>
    /// <param name="LongestGap">The longest time for which a partition had no owner.</param>
    /// <param name="Moves">The number of starts on an instance other than the previous owner.</param>
    /// <param name="Overlaps">The number of starts while the partition was still running.</param>
    internal readonly record struct Summary(long CoveredAt, TimeSpan LongestGap, int Moves, int Overlaps);

    private sealed class Run(int instance, long start)
    {
        public int Instance => instance;

        public long Start => start;

        public long End { get; set; } = Running;
    }
}
