using Coordinator.Client;
using Coordinator.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting;

/// <summary>
/// Campaigns, runs the service while this instance leads, and campaigns again. Invariant: the service never runs twice in this
/// process, and leadership is given up only after it has ended; where leadership is lost, its token is cancelled first.
/// </summary>
internal sealed class LeaderServiceRunner<TService>(
    LeaderState state, CoordinatorClient client, IServiceScopeFactory scopes, IHostApplicationLifetime lifetime,
    LeadersStopping leaders, TimeProvider time, ILogger log) : BackgroundService, IHostedLifecycleService
    where TService : LeaderBackgroundService
{
    /// <summary>Where several lead, the others ask anew after this time: operators are warned of a wait of a quarter of an hour for a semaphore.</summary>
    private static readonly TimeSpan PermitWait = TimeSpan.FromMinutes(10);

    private readonly LeaderServiceOptions _options = state.Options;

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        _options.Scopes.Check(scopes);
        return Task.CompletedTask;
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Before any other service is stopped: another instance leads while this one is still at it.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        leaders.Begin();
        return StopAsync(cancellationToken);
    }

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        // All leader services of the process are told at once, and not each when the one before has ended.
        using CancellationTokenSource stopping = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        using CancellationTokenRegistration atHostsEnd = lifetime.ApplicationStopping.UnsafeRegister(_ => Tell(stopping), null);
        using CancellationTokenRegistration atLeadersEnd = leaders.Token.UnsafeRegister(_ => Tell(stopping), null);
        ExponentialBackoff pause = new(_options.RetryDelay, _options.RetryDelayMax);
        try
        {
            while (true)
            {
                HoldingHandle leadership = await CampaignAsync(stopping.Token);
                long began = time.GetTimestamp();
                Exception? fault;
                bool isDone;
                // Released after the service has ended, and before anything else is waited for.
                await using (leadership)
                    (isDone, fault) = await LeadAsync(leadership, stopping.Token);
                if (isDone)
                    return;
                if (time.GetElapsedTime(began) >= _options.RetryDelayMax)
                    pause.Reset();
                if (fault is null)
                    continue;
                TimeSpan next = pause.NextDelayWithJitter();
                LeaderLog.Failed(log, fault, state.Name, next);
                await Task.Delay(next, time, stopping.Token);
            }
        }
        catch (Exception e) when (stopping.IsCancellationRequested && e is OperationCanceledException or ObjectDisposedException)
        {
            // The host stops.
            return;
        }
    }

    /// <summary>Doesn't wait for what the service does when it hears of it: others are still to be told.</summary>
    private void Tell(CancellationTokenSource stopping) => stopping.CancelAsync().ContinueWith(
        told => LeaderLog.FailedToEnd(log, told.Exception!, state.Name),
        CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);

    /// <summary>Until this instance leads, however long the cluster is away.</summary>
    private async Task<HoldingHandle> CampaignAsync(CancellationToken stopping)
    {
        ExponentialBackoff pause = new(_options.RetryDelay, _options.RetryDelayMax);
        string? known = null;
        while (true)
        {
            try
            {
                // Who stands by works on meanwhile, so its wait is no part of a deadlock.
                AcquireOptions standby = new() { RefusesDeadlock = false };
                if (_options.Leaders == 1)
                    return await client.Elections.CampaignAsync(state.Name, _options.Value, standby, stopping);
                standby = standby with { Label = _options.Value, Wait = PermitWait };
                if (await client.Semaphores.TryAcquireAsync(state.Name, _options.Leaders, 1, standby, stopping) is { } permit)
                    return permit;
                continue;
            }
            catch (Exception e) when (e is CoordinatorException or TimeoutException)
            {
                // An outage of hours is one warning, not one for each try.
                LeaderLog.NotCampaigned(log, e.Message == known ? LogLevel.Debug : LogLevel.Warning, state.Name, e.Message);
                known = e.Message;
            }
            await Task.Delay(pause.NextDelayWithJitter(), time, stopping);
        }
    }

    private async Task<(bool IsDone, Exception? Fault)> LeadAsync(HoldingHandle leadership, CancellationToken stopping)
    {
        // Before the cluster can give the leadership to another, and whatever the service has put on its handle's LostToken.
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(
            stopping, leadership.LostApart, leadership.ReleaseRequested);
        using CancellationTokenSource term = CancellationTokenSource.CreateLinkedTokenSource(over.Token);
        await using ITimer overdue = time.CreateTimer(_ => BecomeOverdue(leadership), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        // The latest callback is called first: before the service's own, which may block.
        using CancellationTokenRegistration ended =
            over.Token.UnsafeRegister(_ => overdue.Change(_options.StopTimeout, Timeout.InfiniteTimeSpan), null);
        // A host whose time to stop is over ends the client, though the service may still be at it.
        leadership.OutlastClient();
        LeaderLog.Leads(log, state.Name, leadership.FencingToken);
        state.Leadership = leadership;
        bool isMade = false;
        try
        {
            await using (AsyncServiceScope scope = scopes.CreateAsyncScope())
            {
                TService service = scope.ServiceProvider.GetRequiredService<TService>();
                isMade = true;
                using IDisposable scoped = _options.Scopes.Begin(scope.ServiceProvider, leadership);
                await service.RunAsync(leadership, term.Token);
            }
            if (!IsOver())
            {
                LeaderLog.IsDone(log, state.Name);
                return (true, null);
            }
        }
        catch (ObjectDisposedException) when (!isMade && IsHostGone())
        {
            return (true, null);
        }
        catch (Exception e) when (IsOver() && Endings.IsOrderly(e))
        {
            // As it was told.
        }
        catch (Exception e) when (IsOver())
        {
            LeaderLog.FailedToEnd(log, e, state.Name);
        }
        catch (Exception e)
        {
            return (false, e);
        }
        finally
        {
            state.Leadership = null;
        }
        LeaderLog.LeadsNoLonger(log, state.Name, ReasonOf(leadership, stopping));
        return (false, null);

        // The service may know of a loss or a request to let go, or have handed over, a moment before its token is cancelled.
        bool IsOver() => term.IsCancellationRequested || leadership.ReleaseRequested.IsCancellationRequested
            || leadership.LostToken.IsCancellationRequested;
    }

    /// <summary>It was disposed of without being stopped, as tests do.</summary>
    private bool IsHostGone()
    {
        try
        {
            scopes.CreateScope().Dispose();
            return false;
        }
        catch (ObjectDisposedException)
        {
            return true;
        }
    }

    private void BecomeOverdue(HoldingHandle leadership)
    {
        if (state.TryBecomeOverdue(leadership))
            LeaderLog.IsOverdue(log, state.Name, _options.StopTimeout);
    }

    private static string ReasonOf(HoldingHandle leadership, CancellationToken stopping) =>
        stopping.IsCancellationRequested ? "it stops."
        : leadership.ReleaseReason is { } reason ? $"it was asked to let go. {reason}"
        : "it has lost the leadership, or handed it over.";
}
