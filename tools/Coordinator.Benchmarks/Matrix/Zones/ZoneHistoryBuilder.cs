using Coordinator.Simulation.Zones;

namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>Converts the record of a run into the history that <see cref="CallerHistoryChecker"/> checks.</summary>
internal sealed class ZoneHistoryBuilder(ZonePlan plan, ZoneRecorder recorder)
{
    private const char FirstDatabase = 'd';

    /// <summary>
    /// The shortest absence that makes a host's record overdue. The limit of 15 s counts from the last renewal, which
    /// can be 5 s old when the absence begins.
    /// </summary>
    private const double OverdueSeconds = 10;

    private static readonly TimeSpan DefaultSessionTtl = TimeSpan.FromSeconds(10);

    private readonly CallerHistory _history = new();

    public CallerHistory Build()
    {
        AddGrants();
        foreach (CallerObservation write in recorder.Successes(CallerOperation.Write, after: 0))
            _history.Writes.Add(new ObservedWrite($"{write.Caller}", write.Number, Us(write.From), Us(write.To)));

        // A synchronous standby has every confirmed commit, so no exception can apply.
        AppliedZoneFault? promotion = recorder.Faults.FirstOrDefault(applied => applied.Fault.StartsDatabase);
        if (plan.IsSynchronous || promotion is null || recorder.LastReplicatedCommit is not { } replicatedAt)
            return _history;

        _history.Losses.Add(new LostInterval(Us(replicatedAt), Us(promotion.To)));
        foreach (char host in "abc")
            AddArrivals(host, replicatedAt);
        return _history;
    }

    private static long Us(double seconds) => (long)(seconds * 1_000_000);

    /// <summary>Adds each grant, which ends when its handle last reported that it was held.</summary>
    private void AddGrants()
    {
        Dictionary<(char, CallerOperation, string, long), int> positions = [];
        foreach (CallerObservation seen in recorder.Observations.Where(seen => seen.Operation != CallerOperation.Write))
        {
            (char, CallerOperation, string, long) key = (seen.Caller, seen.Operation, seen.Name, seen.Number);
            if (seen.Outcome == CallerOutcome.Succeeded)
            {
                positions[key] = _history.Grants.Count;
                _history.Grants.Add(GrantOf(seen));
            }
            else if (seen.Outcome == CallerOutcome.Held)
            {
                _history.Grants[positions[key]] = _history.Grants[positions[key]] with { EndedUs = Us(seen.From) };
            }
        }
    }

    private ObservedGrant GrantOf(CallerObservation seen)
    {
        (GrantKind kind, TimeSpan ttl) = seen.Operation switch
        {
            CallerOperation.Lease => (GrantKind.Lease, plan.LeaseTtl),
            CallerOperation.JobRun => (GrantKind.JobRun, plan.JobTtl),
            _ => (GrantKind.Lock, DefaultSessionTtl),
        };
        return new ObservedGrant(kind, seen.Name, $"{seen.Caller}", seen.Number, Us(ttl.TotalSeconds), Us(seen.From), Us(seen.To), Us(seen.To))
        {
            Run = seen.ScheduledFor?.ToString("O"),
        };
    }

    /// <summary>
    /// Adds the times at which a host gained contact with the first database as a new process, or after an absence that
    /// the standby's data can show. A host that never reached that database cannot have granted anything there.
    /// </summary>
    private void AddArrivals(char host, double replicatedAt)
    {
        (bool isRunning, bool isNew, int cuts) = (false, true, 0);
        double? absentSince = 0;
        foreach ((ZoneFault fault, double from, _) in recorder.Faults.TakeWhile(applied => !applied.Fault.StopsDatabase))
        {
            if (fault.Separates(host, FirstDatabase))
                cuts += fault.Kind == ZoneFaultKind.Cut ? 1 : -1;
            if (fault.Machines == $"{host}" && fault.Others.Length == 0)
            {
                isRunning = fault.Kind is ZoneFaultKind.Start or ZoneFaultKind.Resume;
                isNew |= fault.Kind == ZoneFaultKind.Start;
            }

            if (!isRunning || cuts > 0)
            {
                absentSince ??= from;
                continue;
            }

            if (isNew || absentSince < Math.Min(from, replicatedAt) - OverdueSeconds)
                _history.Arrivals.Add(new HostArrival($"{host}", Us(from), FirstWriteUs(host, from)));
            (isNew, absentSince) = (false, null);
        }
    }

    private long FirstWriteUs(char host, double after) =>
        recorder.Successes(CallerOperation.Write, after).FirstOrDefault(write => write.Caller == host) is { } first ? Us(first.To) : long.MaxValue;
}
