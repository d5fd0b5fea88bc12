using System.Collections.Concurrent;
using Coordinator.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Hosting;

/// <summary>
/// Runs this instance's scheduled jobs from application start to shutdown. Invariant: after the runner has stopped, the
/// only runs still in progress are those that exceeded the host's shutdown timeout.
/// </summary>
internal sealed class JobRunner(
    IEnumerable<JobDefinition> jobs, JobStates states, IServiceProvider services, IOptionsMonitor<ScheduledJobOptions> options,
    IServiceScopeFactory scopes, LeadersStopping leaders, TimeSpan shutdownTimeout, TimeProvider time, ILogger log)
    : BackgroundService, IHostedLifecycleService
{
    /// <summary>
    /// The maximum time to wait for job runs to end after they are canceled at shutdown. An equal part of the shutdown
    /// timeout is reserved for the host's other services.
    /// </summary>
    private static readonly TimeSpan MaxLastPart = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly ConcurrentDictionary<JobExecution, Task> _runs = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _stoppingSince;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task StartAsync(CancellationToken cancellationToken)
    {
        foreach (JobDefinition job in jobs)
        {
            JobState state = new(job.Name, options.Get(job.Name));
            state.Options.Scopes.Check(scopes);
            // Resolve the client now, so that a missing registration fails the host's startup.
            services.GetCoordinatorClient(state.Options.ClientKey);
            states.Add(state);
        }
        return base.StartAsync(cancellationToken);
    }

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        _started.SetResult();
        return Task.CompletedTask;
    }

    /// <summary>
    /// Stops the runs before any other service is stopped, because a run might depend on those services.
    /// </summary>
    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        leaders.Begin();
        Stop();
        await StopAsync(cancellationToken);
        TimeSpan lastPart = shutdownTimeout / 6 < MaxLastPart ? shutdownTimeout / 6 : MaxLastPart;
        await AwaitRunsAsync(2 * lastPart, cancellationToken);
        foreach (JobExecution run in _runs.Keys)
            run.StopWithInstance(isTimeShort: true);
        await AwaitRunsAsync(lastPart, cancellationToken);
        foreach (JobExecution run in _runs.Keys)
            run.LogOutlastsHost();
    }

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Dispose()
    {
        _stopping.Cancel();
        base.Dispose();
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using CancellationTokenRegistration atEnd = stoppingToken.UnsafeRegister(_ => Stop(), null);
        // Also stop this runner when the leader services begin to shut down. The host might stop the leader services
        // first, and their shutdown can take a long time.
        using CancellationTokenRegistration atLeadersEnd = leaders.Token.UnsafeRegister(_ => Stop(), null);
        JobFollowers followers = new(time, log, new JobEventLogger(log));
        try
        {
            await _started.Task.WaitAsync(_stopping.Token);
            Task[] loops = [.. jobs.Select(job => RunAsync(job, followers))];
            // A failing loop is a bug, and it stops the host like any failing background service.
            await foreach (Task loop in Task.WhenEach(loops))
                await loop;
        }
        catch (Exception e) when (_stopping.IsCancellationRequested && e is OperationCanceledException or ObjectDisposedException)
        {
            // The host is stopping.
            return;
        }
    }

    /// <summary>Stops starting new runs and cancels the runs that are configured to be handed over.</summary>
    private void Stop()
    {
        Interlocked.CompareExchange(ref _stoppingSince, time.GetTimestamp(), 0);
        _stopping.Cancel();
        foreach (JobExecution run in _runs.Keys)
            run.StopWithInstance(isTimeShort: false);
    }

    /// <summary>Waits for the runs in progress to end.</summary>
    /// <param name="left">The wait ends when only this much of the host's shutdown timeout remains.</param>
    private async Task AwaitRunsAsync(TimeSpan left, CancellationToken timeIsUp)
    {
        TimeSpan rest = shutdownTimeout - left - time.GetElapsedTime(_stoppingSince);
        TimeSpan wait = shutdownTimeout == Timeout.InfiniteTimeSpan ? Timeout.InfiniteTimeSpan : rest > TimeSpan.Zero ? rest : TimeSpan.Zero;
        await Task.WhenAll(_runs.Values).WaitAsync(wait, time, timeIsUp).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task RunAsync(JobDefinition job, JobFollowers followers)
    {
        JobState state = states.Find(job.Name);
        await Task.Yield();
        CoordinatorClient client = services.GetCoordinatorClient(state.Options.ClientKey);
        JobLoop loop = new(
            state, client, followers,
            start => ExecuteAsync(new JobExecution(state, start, job.Create, scopes, time, log)), time, log);
        await loop.RunAsync(_stopping.Token);
    }

    private async Task ExecuteAsync(JobExecution execution)
    {
        TaskCompletionSource ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _runs[execution] = ended.Task;
        try
        {
            // The host might have started to stop after the run was granted but before it was added to _runs. Stop()
            // would have missed this run.
            if (_stopping.IsCancellationRequested)
                execution.StopWithInstance(isTimeShort: false);
            await execution.RunAsync();
        }
        finally
        {
            _runs.TryRemove(execution, out _);
            execution.Dispose();
            ended.SetResult();
        }
    }
}
