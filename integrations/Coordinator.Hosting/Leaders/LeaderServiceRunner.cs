using Coordinator.Client;
using Coordinator.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting;

/// <summary>
/// Campaigns for the leadership, runs the service while this instance is the leader, and campaigns again afterward.
/// Invariants: the service never runs twice concurrently in this process. The leadership is resigned only after the
/// service has ended. If the leadership is lost, the service's cancellation token is canceled before another instance
/// can lead.
/// </summary>
internal sealed class LeaderServiceRunner<TService>(
    LeaderState state, CoordinatorClient client, IServiceScopeFactory scopes, IHostApplicationLifetime lifetime,
    LeadersStopping leaders, BackgroundWork work, TimeProvider time, ILogger log) : BackgroundService, IHostedLifecycleService
    where TService : LeaderBackgroundService
{
    /// <summary>
    /// The time after which a standby instance restarts its wait for a semaphore permit. This applies to services with
    /// several leaders. Without the restart, the wait would trigger an operator alert after 15 minutes.
    /// </summary>
    private static readonly TimeSpan PermitWait = TimeSpan.FromMinutes(10);

    private readonly LeaderServiceOptions _options = state.Options;

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        _options.Scopes.Check(scopes);
        return Task.CompletedTask;
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Stops the leader service before any other hosted service, so that another instance can become the leader while
    /// this instance is still shutting down.
    /// </summary>
    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        leaders.Begin();
        return StopAsync(cancellationToken);
    }

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        // Cancel all leader services of the process at once instead of one after another.
        using CancellationTokenSource stopping = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        using CancellationTokenRegistration atHostsEnd = lifetime.ApplicationStopping.UnsafeRegister(_ => Report(stopping), null);
        using CancellationTokenRegistration atLeadersEnd = leaders.Token.UnsafeRegister(_ => Report(stopping), null);
        ExponentialBackoff pause = new(_options.RetryDelay, _options.RetryDelayMax);
        try
        {
            while (true)
            {
                CancellationToken disabled = await work.WaitUntilEnabledAsync(stopping.Token);
                using CancellationTokenSource allowed = CancellationTokenSource.CreateLinkedTokenSource(stopping.Token);
                using CancellationTokenRegistration atDisabling = disabled.UnsafeRegister(_ => Report(allowed), null);
                HoldingHandle leadership;
                try
                {
                    leadership = await CampaignAsync(allowed.Token);
                }
                catch (OperationCanceledException) when (disabled.IsCancellationRequested && !stopping.IsCancellationRequested)
                {
                    continue;
                }
                long began = time.GetTimestamp();
                Exception? fault;
                bool isDone;
                // Release the leadership after the service has ended and before any delay.
                await using (leadership)
                    (isDone, fault) = disabled.IsCancellationRequested ? (false, null) : await LeadAsync(leadership, disabled, allowed.Token);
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
            // The host is stopping.
            return;
        }
    }

    /// <summary>
    /// Cancels the service's token without waiting for its cancellation callbacks, because the other leader services
    /// still have to be notified.
    /// </summary>
    private void Report(CancellationTokenSource stopping) => stopping.CancelAsync().ContinueWith(
        reported => LeaderLog.FailedToEnd(log, reported.Exception!, state.Name),
        CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);

    /// <summary>
    /// Campaigns until this instance is the leader, retrying for as long as the cluster is unavailable.
    /// </summary>
    private async Task<HoldingHandle> CampaignAsync(CancellationToken stopping)
    {
        ExponentialBackoff pause = new(_options.RetryDelay, _options.RetryDelayMax);
        string? known = null;
        while (true)
        {
            try
            {
                // Disable deadlock detection. A standby instance continues its other work while it waits for the
                // leadership, so the wait cannot be part of a deadlock.
                AcquireOptions standby = new() { RefusesDeadlock = false, LockDelay = _options.LockDelay };
                if (_options.Leaders == 1)
                    return await client.Elections.CampaignAsync(state.Name, _options.Value, standby, stopping);
                standby = standby with { Label = _options.Value, Wait = PermitWait };
                if (await client.Semaphores.TryAcquireAsync(state.Name, _options.Leaders, 1, standby, stopping) is { } permit)
                    return permit;
                continue;
            }
            catch (Exception e) when (e is CoordinatorException or TimeoutException)
            {
                // A long outage logs one warning, not one per attempt.
                LeaderLog.NotCampaigned(log, e.Message == known ? LogLevel.Debug : LogLevel.Warning, state.Name, e.Message);
                known = e.Message;
            }
            await Task.Delay(pause.NextDelayWithJitter(), time, stopping);
        }
    }

    private async Task<(bool IsDone, Exception? Fault)> LeadAsync(HoldingHandle leadership, CancellationToken disabled, CancellationToken stopping)
    {
        // This token is canceled before the cluster can elect another leader, even if the service's LostToken callbacks
        // block.
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(
            stopping, leadership.IsolatedLostToken, leadership.ReleaseRequested);
        using CancellationTokenSource term = CancellationTokenSource.CreateLinkedTokenSource(over.Token);
        await using ITimer overdue = time.CreateTimer(_ => BecomeOverdue(leadership), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        // Cancellation callbacks run in reverse order of registration. This callback therefore runs before the
        // service's own callbacks, which can block.
        using CancellationTokenRegistration ended =
            over.Token.UnsafeRegister(_ => overdue.Change(_options.StopTimeout, Timeout.InfiniteTimeSpan), null);
        // After the shutdown timeout, the host disposes the client even if the service is still running. Disposing the
        // client must not release the leadership while the service runs, so let the leadership expire instead.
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
            // The service stopped as requested.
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
        LeaderLog.LeadsNoLonger(log, state.Name, disabled.IsCancellationRequested ? "background work was disabled." : ReasonOf(leadership, stopping));
        return (false, null);

        // Check the leadership's tokens as well as the service's token. The service can end just before its own token
        // is canceled, because it noticed a lost leadership, a release request or its own handover.
        bool IsOver() => term.IsCancellationRequested || leadership.ReleaseRequested.IsCancellationRequested
            || leadership.LostToken.IsCancellationRequested;
    }

    /// <summary>Returns whether the host was disposed without being stopped, which is common in tests.</summary>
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
        stopping.IsCancellationRequested ? "the host is stopping."
        : leadership.ReleaseReason is { } reason ? $"a release was requested. {reason}"
        : "the leadership was lost or handed over.";
}
