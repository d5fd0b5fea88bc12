using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Which jobs have not succeeded in time. The group knows no schedule, only the time that those who run a job have said last: so what was due
/// while a run was still going on, and is left out by some of them, is not missed here.
/// </summary>
internal static class LateJobs
{
    /// <summary>Instances come back, and clocks differ.</summary>
    public const long PatienceMs = 5 * 60_000;

    /// <param name="unixMs">By the leader's clock.</param>
    public static int Count(JobTable jobs, long unixMs)
    {
        int late = 0;
        foreach (Job job in jobs.ByName.All())
            late += IsLate(job, unixMs) ? 1 : 0;
        return late;
    }

    public static bool IsLate(Job job, long unixMs)
    {
        if (job.IsPaused || (job.Followers.Count == 0 && !job.IsOnce))
            return false;
        PastRun? last = job.Past.Count > 0 ? job.Past[^1] : null;
        bool isNextOver = job.NextDueMs > Math.Max(job.DueAfterMs, last?.EndedMs ?? 0) && IsOver(job.NextDueMs, unixMs);
        if (job.Run is null)
        {
            if (isNextOver || (job.Waiting is { } waiting && IsOver(StartOf(waiting, last), unixMs)))
                return true;
            if (job.Waiting is null && last is not null && IsMissed(job, last))
                return true;
        }
        return HaveTwoFailed(job, isNextOver);
    }

    /// <summary>Neither of the last two times at which it was due has had a run that succeeded; one that is going on has not yet.</summary>
    private static bool HaveTwoFailed(Job job, bool isNextOver)
    {
        long dueMs = job.Run?.Due.DueMs ?? 0;
        int failed = (isNextOver ? 1 : 0) + (job.Run is null ? 0 : 1);
        for (int i = job.Past.Count - 1; i >= 0 && failed < 2 && IsMissed(job, job.Past[i]); i--)
        {
            failed += job.Past[i].Run.Due.DueMs == dueMs ? 0 : 1;
            dueMs = job.Past[i].Run.Due.DueMs;
        }
        return failed >= 2;
    }

    /// <summary>Whoever has resumed the job since knows of it.</summary>
    private static bool IsMissed(Job job, PastRun past) => past.Outcome != RunOutcome.Succeeded && past.Run.Due.DueMs > job.SkippedToMs;

    /// <summary>In unix time, about: the log's own clock may have stood still meanwhile.</summary>
    private static long StartOf(WaitingRun waiting, PastRun? last) => last is null
        ? waiting.Due.DueMs
        : Math.Max(waiting.Due.DueMs, last.Run.StartedMs + ((waiting.NotBeforeUs - last.Run.StartedUs) / 1000));

    private static bool IsOver(long dueMs, long unixMs) => unixMs - dueMs > PatienceMs;
}
