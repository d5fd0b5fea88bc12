using Coordinator.Client;
using Coordinator.Hosting.Planning;

namespace Coordinator.Control;

/// <summary>Reports the runs that still start after a pause, a stop or a dismissal, and how to cancel them.</summary>
internal static class WaitingRunNotice
{
    private const int MaxListedRuns = 5;
    private const int MaxListedJobs = 10;

    /// <summary>Returns the waiting runs that can start. A pause holds back only scheduled runs.</summary>
    public static IEnumerable<PendingRunDescription> FindStartable(JobDescription job) => job.Waiting.Where(run => run.IsAskedFor || !job.IsPaused);

    public static string Describe(PendingRunDescription run)
    {
        string kind = run switch
        {
            { IsRerun: true } => "rerun",
            { IsAskedFor: true } => "requested run",
            _ => "scheduled run",
        };
        string wait = run.Wait > TimeSpan.Zero ? $", in {CommandLineDurationFormat.Format(run.Wait)}" : "";
        return $"attempt {run.Attempt} for {HumanTimeFormat.Format(run.ScheduledFor)} ({kind}{wait})";
    }

    /// <summary>Writes the notice for the jobs that a command has just changed.</summary>
    /// <param name="name">The name of one job, or with <paramref name="isPrefix"/> the prefix of several jobs.</param>
    /// <param name="selects">Selects the due times of a job that the command concerned. The default is all.</param>
    public static async Task WriteAsync(
        CoordinatorJobs jobs, string name, bool isPrefix, Func<string, DateTimeOffset, bool>? selects, CancellationToken cancelled)
    {
        try
        {
            JobDescription?[] changed = isPrefix
                ? [.. await jobs.ListAsync(name, abandoned: true, cancelled).ToListAsync(cancelled)]
                : [await jobs.GetAsync(name, cancelled)];
            List<string[]> notices = [.. changed.OfType<JobDescription>().Select(job => LinesOf(job, selects).ToArray()).Where(lines => lines.Length > 0)];
            foreach (string line in notices.Take(MaxListedJobs).SelectMany(lines => lines))
                await Console.Error.WriteLineAsync(CommandOutputWriter.Printable(line));
            if (notices.Count > MaxListedJobs)
                await Console.Error.WriteLineAsync($"coordctl: {notices.Count - MaxListedJobs} more jobs have such runs. Run \"coordctl jobs\" to list them.");
        }
        // The change has succeeded, and does not require the permission to observe the job.
        catch (Exception e) when (e is CoordinatorException or TimeoutException)
        {
            await Console.Error.WriteLineAsync(
                CommandOutputWriter.Printable($"coordctl: the change was applied, but waiting runs might still start. They cannot be listed: {e.Message}"));
        }
    }

    private static IEnumerable<string> LinesOf(JobDescription job, Func<string, DateTimeOffset, bool>? selects)
    {
        if (job.Run is { IsStopRequested: false } active && selects?.Invoke(job.Name, active.ScheduledFor) != false)
        {
            string retry = active.IsAskedFor || !job.IsPaused ? ", and can be retried if it fails" : "";
            yield return $"coordctl: the run for {HumanTimeFormat.Format(active.ScheduledFor)} continues{retry}. "
                + $"To stop it, run \"coordctl job stop {job.Name}\".";
        }

        PendingRunDescription[] runs = [.. FindStartable(job).Where(run => selects?.Invoke(job.Name, run.ScheduledFor) != false)];
        if (runs.Length == 0)
            yield break;

        yield return $"coordctl: {runs.Length} waiting {(runs.Length == 1 ? "run" : "runs")} of {job.Name} will still start:";
        foreach (PendingRunDescription run in runs.Take(MaxListedRuns))
        {
            bool isReplaceable = !run.IsRerun && !job.IsPaused && job.Schedule != JobSchedule.Manual;
            yield return $"  {Describe(run)}{(isReplaceable ? ", unless the next scheduled run replaces it" : "")}";
        }
        if (runs.Length > MaxListedRuns)
            yield return $"  and {runs.Length - MaxListedRuns} more";
        yield return $"  {OfferOf(job, runs)}";
    }

    private static string OfferOf(JobDescription job, PendingRunDescription[] runs)
    {
        if (!job.IsCancelable)
            return "Canceling a waiting run requires feature level 15.";
        string command = $"coordctl job cancel-waiting {job.Name}";
        return runs.Length == FindStartable(job).Count()
            ? $"To cancel the waiting runs, run \"{command}\"."
            : $"To cancel one of them, run \"{command} --due TIME\".";
    }
}
