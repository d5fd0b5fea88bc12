using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Hosting;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Defines what the jobs of a test do, and records their runs on all instances.</summary>
internal sealed class JobWork
{
    private readonly TaskCompletionSource _isTestOver = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentQueue<(JobRun Run, string Instance)> _begun = new();

    public IReadOnlyList<JobRun> Runs => [.. _begun.Select(one => one.Run)];

    /// <summary>The name of the application instance on which each run started, in start order.</summary>
    public IReadOnlyList<string> Instances => [.. _begun.Select(one => one.Instance)];

    /// <summary>The due time of each run, in start order.</summary>
    public IReadOnlyList<DateTimeOffset> Due => [.. Runs.Select(run => run.ScheduledFor)];

    public Func<JobRun, CancellationToken, Task> Do { get; set; } = (_, _) => Task.CompletedTask;

    /// <summary>If set, each run has a timer on this clock, so that skipped time does not wait for its end.</summary>
    public TimeProvider? Time { get; set; }

    public Task UntilReportedAsync(JobRun run, CancellationToken stopping) => _isTestOver.Task.WaitAsync(stopping);

    /// <summary>Completes all runs that are still waiting, so that shutdown does not wait for them.</summary>
    public void End() => _isTestOver.TrySetResult();

    public async Task BeginAsync(JobRun run, string instance, CancellationToken stopping)
    {
        _begun.Enqueue((run, instance));
        using ITimer? waiting = Time?.CreateTimer(_ => { }, null, TimeSpan.FromDays(40), Timeout.InfiniteTimeSpan);
        await Do(run, stopping);
    }
}

internal sealed record InstanceName(string Name);

internal sealed class WorkingJob(JobWork work, InstanceName instance) : ScheduledJob
{
    protected override Task RunAsync(JobRun run, CancellationToken stopping) => work.BeginAsync(run, instance.Name, stopping);
}
