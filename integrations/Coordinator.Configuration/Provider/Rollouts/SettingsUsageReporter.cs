using System.Diagnostics.CodeAnalysis;
using Coordinator.Client;
using Coordinator.Contracts;

namespace Coordinator.Configuration.Provider.Rollouts;

/// <summary>Periodically reports to the cluster which settings this application instance is using.</summary>
/// <remarks>
/// A report is sent immediately if a rollout is waiting for it. Other reports are delayed by a random jitter, so that
/// thousands of instances do not report at once. The application waits only briefly for the first report, and is
/// unaffected if the cluster rejects reports.
/// </remarks>
/// <param name="describe">Creates the current report.</param>
[SuppressMessage("Reliability", "CA1001", Justification = "The semaphores' wait handles are not used.")]
internal sealed class SettingsUsageReporter(CoordinatorConfiguration configuration, Func<ReportInstance> describe, ReportFailureLog failures)
{
    private static readonly TimeSpan First = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan OnTrial = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Retry = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan UnsupportedRetryDelay = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The retry delay after an error that an operator can fix, such as a missing permission. It is short because the
    /// operator may start a rollout right after the fix.
    /// </summary>
    private static readonly TimeSpan RejectedRetryDelay = TimeSpan.FromSeconds(10);

    private readonly SemaphoreSlim _changed = new(0);
    private readonly SemaphoreSlim _turn = new(1);
    private readonly TaskCompletionSource _accepted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _attempted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TimeSpan _next = First;
    private volatile bool _isAccepted;
    private volatile bool _isOutdated;
    private volatile bool _hasEnded;

    /// <summary>Whether the cluster accepted the last report.</summary>
    public bool IsAccepted => _isAccepted;

    /// <summary>Completes with the first accepted report, which shows that the cluster supports rollouts.</summary>
    public Task WhenAccepted => _accepted.Task;

    /// <summary>Completes when the first report has been accepted or has failed.</summary>
    public Task WhenAttempted => _attempted.Task;

    /// <summary>Records that the instance's state has changed since the last report.</summary>
    /// <param name="isWaitedFor">
    /// Whether a rollout is waiting for the new report, which is then sent immediately.
    /// </param>
    public void Changed(bool isWaitedFor)
    {
        _isOutdated = true;
        if (isWaitedFor)
            _changed.Release();
    }

    public async Task RunAsync(CancellationToken stopping)
    {
        Task changed = _changed.WaitAsync(stopping);
        while (!stopping.IsCancellationRequested)
        {
            TimeSpan pause = await ReportAsync(isLast: false, stopping).ConfigureAwait(false);
            _attempted.TrySetResult();
            TimeSpan half = pause * (0.25 + (Random.Shared.NextDouble() / 4));
            // Use the client's clock. Reports in real time would keep a test cluster from detecting a hung test.
            await changed.WaitAsync(half, configuration.Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!_isOutdated)
                await changed.WaitAsync(pause - half, configuration.Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            // Drain pending signals, because the next report covers all changes so far.
            while (changed.IsCompletedSuccessfully)
                changed = _changed.WaitAsync(stopping);
        }
    }

    /// <summary>Sends a report and waits for the response, up to a timeout.</summary>
    public async Task ReportNowAsync(TimeSpan timeout)
    {
        using CancellationTokenSource limit = new(timeout);
        await ReportAsync(isLast: false, limit.Token).ConfigureAwait(false);
    }

    /// <summary>Prevents all further reports, except for the final one.</summary>
    /// <returns>Whether the first report is still in flight, so that the cluster might yet accept it.</returns>
    public bool EndRegularReports()
    {
        // A report takes its turn before it reads this flag, so it either is seen below or is not sent.
        Interlocked.Exchange(ref _hasEnded, true);
        return _turn.CurrentCount == 0 && !_attempted.Task.IsCompleted;
    }

    /// <summary>Sends the final report, after <see cref="EndRegularReports"/>.</summary>
    /// <returns>Whether the cluster accepted the report within the timeout.</returns>
    public async Task<bool> SendFinalReportAsync(TimeSpan timeout)
    {
        using CancellationTokenSource limit = new(timeout);
        await ReportAsync(isLast: true, limit.Token).ConfigureAwait(false);
        return _isAccepted && !limit.IsCancellationRequested;
    }

    /// <summary>Sends one report.</summary>
    /// <returns>The delay until the next report if nothing changes.</returns>
    private async Task<TimeSpan> ReportAsync(bool isLast, CancellationToken stopping)
    {
        try
        {
            // Send one report at a time, because servers may reorder concurrent reports. If a regular report arrived
            // after the final one, the cluster would consider the instance running and later report it as missing.
            await _turn.WaitAsync(stopping).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return Retry;
        }
        try
        {
            return _hasEnded && !isLast ? _next : await SendAsync(isLast, stopping).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }

    private async Task<TimeSpan> SendAsync(bool isLast, CancellationToken stopping)
    {
        try
        {
            _isOutdated = false;
            ReportInstance report = describe();
            TimeSpan next = report.Releases.Any(rollout => rollout.OnTrial) ? OnTrial : _next;
            report.NextMs = (int)next.TotalMilliseconds;
            report.Ended = isLast;
            InstanceReports response = await configuration
                .RequestInstancesAsync(report.Prefix, new ClusterRequest { ReportInstance = report }, stopping).ConfigureAwait(false);
            _isAccepted = true;
            _accepted.TrySetResult();
            failures.Clear();
            _next = TimeSpan.FromMilliseconds(Math.Max(response.NextMs, 1000));
            return next < _next ? next : _next;
        }
        // Catch every exception, because reporting must never affect the application.
        catch (Exception e)
        {
            _isAccepted = false;
            if (!stopping.IsCancellationRequested)
                failures.Add(e);
            return RetryDelayAfter(e);
        }
    }

    private static TimeSpan RetryDelayAfter(Exception failure) => (failure as CoordinatorException)?.Code switch
    {
        ErrorCode.PermissionDenied or ErrorCode.Unauthenticated => RejectedRetryDelay,
        ErrorCode.SpansGroups or ErrorCode.InvalidRequest or ErrorCode.PeerChangeRefused => UnsupportedRetryDelay,
        _ => Retry,
    };
}
