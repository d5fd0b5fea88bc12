using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Settings.Rollouts;

namespace Coordinator.Configuration.Provider.Rollouts;

/// <summary>
/// Sends an instance's final report, so that rollouts do not wait for the instance. If the instance ends because of a
/// failure, the report rejects the rollouts that it used. This class is thread-safe.
/// </summary>
/// <remarks>
/// A failure is a faulted background service, a failed start, an unhandled exception or a nonzero exit code. The last
/// two usually appear after the host has disposed of the configuration provider and its connection.
/// </remarks>
/// <param name="own">The cluster that is hosted inside the application, or null if the servers are external.</param>
/// <param name="connect">Creates a new client for the external servers.</param>
internal sealed class InstanceExitReporter(InstanceRolloutDriver follower, InApplicationClusterAccessor? own, Func<CoordinatorClient> connect)
{
    private static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(30);

    /// <summary>A canary waits longer, because it counts as crashed if its final report is lost.</summary>
    private static readonly TimeSpan CanaryReportTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long after the provider's disposal a failure of the process still rejects its rollouts.</summary>
    private static readonly TimeSpan WatchedAfterDisposal = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private bool _hasSignedOff;
    private bool _isFailureUnreported;

    /// <summary>Starts to watch for the end of the process.</summary>
    public void Watch()
    {
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
        AppDomain.CurrentDomain.UnhandledException += OnUnhandledException;
    }

    /// <summary>Starts to watch for the end of a host.</summary>
    public void Watch(ApplicationHostMonitor host) => host.OnStopping(() =>
    {
        bool hasFailed = follower.HasAccepted && follower.HostStopping(host.FindFailedServices());
        lock (_gate)
        {
            _isFailureUnreported |= hasFailed;
            // A cluster inside the application stops with the host, so this is the last chance to use it.
            if (own is not null)
                SendFinalReport();
        }
    });

    /// <summary>Signs off while the application's own cluster still runs, even if the host failed to start.</summary>
    public void OnHostDisposing()
    {
        // A canary reports its failure in End.
        if (follower.HasAccepted)
            return;

        lock (_gate)
            SendFinalReport();
    }

    /// <summary>Handles the disposal of the configuration provider.</summary>
    public void End()
    {
        bool hasFailed = follower.Hosts.All.Any(host => host.Phase == HostLifetimePhase.Starting)
            && follower.Crashed("The instance failed to start with these settings.");
        lock (_gate)
        {
            _hasSignedOff |= own is not null;
            Report(hasFailed);
        }
        if (follower.HasAccepted)
            Task.Delay(WatchedAfterDisposal).ContinueWith(_ => Unwatch(), TaskScheduler.Default);
        else
            Unwatch();
    }

    private void Unwatch()
    {
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        AppDomain.CurrentDomain.UnhandledException -= OnUnhandledException;
    }

    // The codes 130 and 143 mean that SIGINT or SIGTERM ended the process.
    private void OnProcessExit(object? sender, EventArgs e) => Report(
        Environment.ExitCode is var code and not (0 or 130 or 143) && follower.Crashed($"The instance exited with code {code} with these settings."));

    private void OnUnhandledException(object? sender, UnhandledExceptionEventArgs e) => Report(
        follower.Crashed($"The instance crashed with these settings. {e.ExceptionObject.GetType().Name}: {(e.ExceptionObject as Exception)?.Message}"));

    private void Report(bool hasFailed)
    {
        lock (_gate)
        {
            _isFailureUnreported |= hasFailed;
            SendFinalReport();
            if (!_isFailureUnreported)
                return;
            _isFailureUnreported = false;
            TimeSpan timeout = own is null ? ConnectTimeout : JoinTimeout;
            // Run on the thread pool, because blocking this thread's synchronization context could deadlock.
            Task.Run(() => ReportAgainAsync(timeout)).Wait(timeout);
        }
    }

    /// <summary>Sends the final report once, over the provider's connection.</summary>
    private void SendFinalReport()
    {
        bool isConnected = !_hasSignedOff && own?.Running.IsCompletedSuccessfully != false;
        _hasSignedOff = true;

        // The start has already waited for external servers, so a first report that is still in flight means an outage.
        bool isFirstInFlight = follower.Reporter.EndRegularReports();
        bool mightBeKnown = follower.Reporter.IsAccepted || (isFirstInFlight && own is not null);
        if (!isConnected || !(mightBeKnown || follower.HasRejected))
            return;
        TimeSpan timeout = follower.HasAccepted || follower.HasRejected ? CanaryReportTimeout : ReportTimeout;
        Task<bool> sending = Task.Run(() => follower.Reporter.SendFinalReportAsync(timeout));
        if (sending.Wait(timeout) && sending.Result)
            _isFailureUnreported = false;
    }

    /// <summary>Reports a failure over a new connection.</summary>
    private async Task ReportAgainAsync(TimeSpan timeout)
    {
        using CancellationTokenSource limit = new(timeout);
        try
        {
            if (own is not null)
            {
                await own.JoinBriefly(SendAsync, limit.Token).ConfigureAwait(false);
                return;
            }
            using CoordinatorClient client = connect();
            await SendAsync(client).ConfigureAwait(false);
        }
        // The process is ending, and its loggers might be disposed. The next instance with the rollout reports again.
        catch (Exception e)
        {
            await Console.Error.WriteLineAsync($"Coordinator could not report that this instance failed with a rollout. {e.Message}").ConfigureAwait(false);
        }

        // The server acknowledges a report even if its attempt to drop the rollout has timed out. It tries again only
        // with a later report, and this instance might be the only one that reports.
        async Task SendAsync(CoordinatorClient client)
        {
            while (!await TryDropAsync(client.Configuration, limit.Token).ConfigureAwait(false))
                await Task.Delay(RetryDelay, limit.Token).ConfigureAwait(false);
        }
    }

    /// <summary>Sends the final report and returns whether the rejected rollouts have ended.</summary>
    private async Task<bool> TryDropAsync(CoordinatorConfiguration configuration, CancellationToken cancellationToken)
    {
        ReportInstance report = follower.Describe();
        report.Ended = true;
        try
        {
            await configuration.RequestInstancesAsync(report.Prefix, new ClusterRequest { ReportInstance = report }, cancellationToken).ConfigureAwait(false);
            foreach (InstanceRelease rejected in report.Releases.Where(rollout => rollout.Problem.Length > 0))
            {
                if (await configuration.GetAsync(rejected.Key, cancellationToken: cancellationToken).ConfigureAwait(false) is { } entry
                    && StoredRollout.Read(entry) is { State: RolloutState.Out } active && active.Id == rejected.Id)
                {
                    return false;
                }
            }
            return true;
        }
        catch (Exception e) when (e is CoordinatorTimeoutException or CoordinatorException { Code: ErrorCode.OutcomeUnknown or ErrorCode.NoQuorum })
        {
            return false;
        }
    }
}
