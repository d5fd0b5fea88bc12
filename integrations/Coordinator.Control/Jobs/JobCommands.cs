using System.CommandLine;
using Coordinator.Client;
using Coordinator.Control.Completion;
using Coordinator.Hosting.Jobs.Planning;

namespace Coordinator.Control.Jobs;

/// <summary>The commands that list, run, stop, pause, resume and remove scheduled jobs.</summary>
internal static class JobCommands
{
    public const int MaxConcurrentChanges = 32;

    private static readonly Argument<string> Name = new("name") { CompletionSources = { NameCompletionProvider.Jobs } };

    private static readonly Option<bool> Partitions = new("--partitions")
    {
        Description = "Applies to all jobs under NAME/, such as the tenants of a job with a partition source.",
    };

    public static Command List()
    {
        Argument<string> prefix = new("prefix") { DefaultValueFactory = _ => "", Description = "Shows only names that begin with this prefix." };
        Option<bool> all = new("--all") { Description = "Also shows jobs that are no longer registered by any application instance." };
        Command jobs = new("jobs", "Lists scheduled jobs, with each job's next run and last result.") { prefix, all };
        jobs.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            List<JobDescription> found = await client.Jobs.ListAsync(parsed.GetRequiredValue(prefix), parsed.GetValue(all), cancelled).ToListAsync(cancelled);
            if (CommandOutputWriter.IsJson(parsed))
                found.ForEach(CommandOutputWriter.WriteJson);
            else
                CommandOutputWriter.WriteTable(["job", "schedule", "next run", "last run", "where"], found.Select(RowOf));
            if (found.Count == 0 && await client.Jobs.ListAsync(parsed.GetRequiredValue(prefix), true, cancelled).AnyAsync(cancelled))
                Console.Error.WriteLine("coordctl: jobs exist, but no running instance registers them. Add --all to show them.");
            return ExitCode.Done;
        });
        return jobs;
    }

    public static Command Build() => new("job", "Shows, runs, stops, pauses or removes a scheduled job, and lists failed runs.")
    {
        JobRunCommand.Build(),
        Show(),
        JobRequestCommands.RunNow(Name, Partitions),
        JobRequestCommands.Outcome(Name),
        JobRerunCommand.Build(Name),
        JobFailuresCommand.Build(),
        Stop(),
        JobCancelWaitingCommand.Build(Name, Partitions),
        Change("pause", "Stops starting scheduled runs until the job is resumed. Waiting retries of scheduled runs are dropped. "
            + "A run in progress continues, and requested runs and reruns still start.",
            _ => true, (jobs, name, cancelled) => jobs.PauseAsync(name, cancelled), reportsWaitingRuns: true),
        Change("resume", "Resumes the job's schedule. Runs that were due during the pause are skipped.",
            _ => true, (jobs, name, cancelled) => jobs.ResumeAsync(name, cancelled)),
        Change("remove", "Removes the job and its run history. Fails if an application instance still registers the job.",
            job => job is { InstanceCount: 0, IsDisabled: false, Run: null }, (jobs, name, cancelled) => jobs.RemoveAsync(name, cancelled)),
    };

    private static Command Show()
    {
        Command show = new("show", "Shows the job's schedule, its last 20 runs and its instances. Exits with code 1 if the job does not exist.") { Name };
        show.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            if (await client.Jobs.GetAsync(parsed.GetRequiredValue(Name), cancelled) is not { } job)
                return await ReportMissingAsync(client, parsed, cancelled);
            if (CommandOutputWriter.IsJson(parsed))
                CommandOutputWriter.WriteJson(job);
            else
                Write(job);
            return ExitCode.Done;
        });
        return show;
    }

    private static Command Stop()
    {
        Command stop = new(
            "stop", "Cancels the run that is in progress, without a retry. Waiting runs still start. Exits with code 1 if the job is not running.")
        {
            Name, Partitions,
        };
        stop.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            string name = parsed.GetRequiredValue(Name);
            if (parsed.GetValue(Partitions))
            {
                int code = await ChangeAllAsync(
                    client, parsed, job => job.Run is not null, (job, token) => client.Jobs.StopRunAsync(job, null, token), cancelled);
                await ReportWaitingRunsAsync(client, parsed, cancelled);
                return code;
            }

            bool wasRunning = await client.Jobs.StopRunAsync(name, cancellationToken: cancelled);
            if (!wasRunning && await client.Jobs.GetAsync(name, cancelled) is null)
                return await ReportMissingAsync(client, parsed, cancelled);
            Console.Error.WriteLine(wasRunning
                ? $"coordctl: requested a stop of {name}. The run ends when its code observes the cancellation."
                : $"coordctl: job {name} is not running.");
            await ReportWaitingRunsAsync(client, parsed, cancelled);
            return wasRunning ? ExitCode.Done : ExitCode.No;
        });
        return stop;
    }

    private static Command Change(
        string verb, string description, Func<JobDescription, bool> applies, Func<CoordinatorJobs, string, CancellationToken, Task<bool>> change,
        bool reportsWaitingRuns = false)
    {
        Command command = new(verb, description) { Name, Partitions };
        command.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            int code = ExitCode.Done;
            if (parsed.GetValue(Partitions))
                code = await ChangeAllAsync(client, parsed, applies, (name, token) => change(client.Jobs, name, token), cancelled);
            else if (!await change(client.Jobs, parsed.GetRequiredValue(Name), cancelled))
                return await ReportMissingAsync(client, parsed, cancelled);

            if (reportsWaitingRuns)
                await ReportWaitingRunsAsync(client, parsed, cancelled);
            return code;
        });
        return command;
    }

    public static Task ReportWaitingRunsAsync(CoordinatorClient client, ParseResult parsed, CancellationToken cancelled) => parsed.GetValue(Partitions)
        ? WaitingRunNotice.WriteForPartitionsAsync(client.Jobs, PartitionPrefixOf(parsed), cancelled)
        : WaitingRunNotice.WriteForJobAsync(client.Jobs, parsed.GetRequiredValue(Name), cancelled);

    private static string PartitionPrefixOf(ParseResult parsed) => $"{parsed.GetRequiredValue(Name).TrimEnd('/')}/";

    public static async Task<int> ChangeAllAsync(
        CoordinatorClient client, ParseResult parsed, Func<JobDescription, bool> applies, Func<string, CancellationToken, Task<bool>> change,
        CancellationToken cancelled)
    {
        string prefix = PartitionPrefixOf(parsed);
        List<JobDescription> jobs = await client.Jobs.ListAsync(prefix, abandoned: true, cancelled).ToListAsync(cancelled);
        int changed = 0;
        foreach (JobDescription[] batch in jobs.Where(applies).Chunk(MaxConcurrentChanges))
            changed += (await Task.WhenAll(batch.Select(job => change(job.Name, cancelled)))).Count(exists => exists);
        Console.Error.WriteLine(
            CommandOutputWriter.Printable($"coordctl: {parsed.CommandResult.Command.Name} applied to {changed} of {jobs.Count} jobs under {prefix}."));
        return changed > 0 ? ExitCode.Done : ExitCode.No;
    }

    public static async Task<int> ReportMissingAsync(CoordinatorClient client, ParseResult parsed, CancellationToken cancelled)
    {
        string name = parsed.GetRequiredValue(Name);
        string hint = await FindJobUnderAsync(client, name, cancelled) is { } job
            ? $" If it has a partition source, each partition is a separate job, such as {job.Name}. Run \"coordctl jobs {name}/\" to list them."
                + (parsed.CommandResult.Command.Options.Contains(Partitions) ? " Add --partitions to change them all." : "")
            : "";
        Console.Error.WriteLine(CommandOutputWriter.Printable($"coordctl: job {name} does not exist.{hint}"));
        return ExitCode.No;
    }

    private static async Task<JobDescription?> FindJobUnderAsync(CoordinatorClient client, string name, CancellationToken cancelled)
    {
        try
        {
            return await client.Jobs.ListAsync($"{name}/", cancellationToken: cancelled).FirstOrDefaultAsync(cancelled);
        }
        // The hint is optional. The caller might not be allowed to list jobs, or the prefix might be too long.
        catch (Exception e) when (e is CoordinatorException or ArgumentException)
        {
            return null;
        }
    }

    private static void Write(JobDescription job)
    {
        Console.WriteLine(CommandOutputWriter.Printable($"{job.Name} ({job.Schedule})"));
        Console.WriteLine(CommandOutputWriter.Printable($"  next run: {NextOf(job)}"));
        foreach (PendingRunDescription pending in job.Waiting)
            Console.WriteLine(CommandOutputWriter.Printable($"  waiting: {WaitingRunNotice.Describe(job, pending)}"));
        if (job.Run is { } run)
        {
            Console.WriteLine(CommandOutputWriter.Printable($"  running on {run.Instance} for {CommandLineDurationFormat.Format(run.Duration)}, "
                + $"token {run.FencingToken}{(run.IsStopRequested ? ", stop requested" : "")}{JobRequestCommands.Describe(run.RunId, run.Argument)}"));
        }
        Console.WriteLine(job.LastSuccessAgo is { } ago ? $"  last success: {CommandLineDurationFormat.Format(ago)} ago" : "  last success: never");
        if (job.UnresolvedFailures > 0)
            Console.WriteLine($"  unresolved failures: {job.UnresolvedFailures} (run \"coordctl job failures {job.Name}\")");
        if (JobFailuresCommand.DescribeDropped(job.UnresolvedFailures, job.DroppedFailures) is { } dropped)
            Console.WriteLine($"  {dropped}");
        if (job.InstanceCount > 0)
        {
            string more = job.InstanceCount > job.Instances.Count ? $" and {job.InstanceCount - job.Instances.Count} more" : "";
            Console.WriteLine(CommandOutputWriter.Printable($"  instances: {string.Join(", ", job.Instances)}{more}"));
        }
        if (job.Runs.Count > 0)
        {
            CommandOutputWriter.WriteTable(["due", "attempt", "outcome", "took", "where", "message"], job.Runs.Select(past => (IReadOnlyList<string>)
            [
                ListedDueTimeMatcher.Format(past.ScheduledFor, past.Argument),
                $"{past.Attempt}{(past.IsAskedFor ? ", requested" : "")}{JobRequestCommands.Describe(past.RunId, past.Argument)}",
                OutcomeOf(past), CommandLineDurationFormat.Format(past.Duration), past.Instance, past.Message,
            ]));
        }
        if (job.Skipped.Count > 0)
        {
            CommandOutputWriter.WriteTable(["skipped from", "to", "runs", "reason"], job.Skipped.Select(range => (IReadOnlyList<string>)
                [HumanTimeFormat.Format(range.First), HumanTimeFormat.Format(range.Last), $"{range.Count}", range.Explain()]));
        }
    }

    private static IReadOnlyList<string> RowOf(JobDescription job) =>
    [
        job.Name, job.Schedule, NextOf(job),
        job.Run is { } run ? $"running for {CommandLineDurationFormat.Format(run.Duration)}"
            : job.Runs is [var last, ..]
                ? $"{OutcomeOf(last)}, {HumanTimeFormat.Format(last.StartedAt)}, took {CommandLineDurationFormat.Format(last.Duration)}"
            : "never",
        job.Run?.Instance ?? (job.Runs is [var latest, ..] ? latest.Instance : ""),
    ];

    private static string NextOf(JobDescription job)
    {
        if (job.IsDisabled)
            return job.IsPaused ? "disabled and paused" : "disabled";
        if (job.Startable.FirstOrDefault() is { } pending)
        {
            string run = pending.IsAskedFor ? "requested" : $"attempt {pending.Attempt}";
            return pending.Wait > TimeSpan.Zero ? $"{run} in {CommandLineDurationFormat.Format(pending.Wait)}" : run;
        }

        if (job.IsPaused)
            return "paused";
        if (job.NextDue is { } next)
            return HumanTimeFormat.Format(next);

        return job.Schedule == JobSchedule.Manual ? "on request" : "unknown";
    }

    public static string OutcomeOf(JobRunDescription run) => run.Outcome switch
    {
        JobRunOutcome.HandedOver => "handed over",
        var outcome => $"{outcome}".ToLowerInvariant(),
    };
}
