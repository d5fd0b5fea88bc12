using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Net.WebSockets;
using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Hosting;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances;
using Coordinator.Silo.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.InApplication;

/// <summary>
/// Runs the Coordinator silo inside an application instance. The silo has its own .NET host and does not affect an
/// Orleans silo of the application.
/// </summary>
/// <remarks>
/// A failure of the silo never fails the application's startup or stops the application. If the silo cannot continue,
/// for example after a long process pause, a new silo replaces it. During shutdown, the silo keeps running until the
/// application's other services have stopped.
/// </remarks>
[SuppressMessage("Reliability", "CA1001", Justification = "The CancellationTokenSource has no timer, and its wait handle is not used.")]
internal sealed class InstanceSilo(
    IOptions<InstanceOptions> options, IOptions<HttpInterfaceOptions> interfaces, InstanceSettings settings, IHostEnvironment environment,
    IServiceProvider services, KnownOutage outage, ILoggerFactory loggers)
    : IHostedLifecycleService, IDisposable
{
    private static readonly TimeSpan MaxStart = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan ReadyInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The time that is allowed for shutdown steps that need no database, such as notifying the other instances.
    /// </summary>
    private static readonly TimeSpan LastTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The retry delay after an error that only an operator can fix. It is long because each attempt leaves a row in
    /// Orleans' membership table for a week.
    /// </summary>
    private static readonly TimeSpan RejectedPause = TimeSpan.FromMinutes(1);

    private readonly ILogger _log = loggers.CreateLogger(InstanceLog.Category);
    private readonly CancellationTokenSource _stopping = new();
    private volatile TaskCompletionSource<RunningHost> _running = NewRunning();
    private Task _runs = Task.CompletedTask;

    // Create the InstanceDatabase only once. It detects later password changes only if it is created before the
    // connection string in the configuration changes for the first time.
    private InstanceDatabase? _database;

    /// <summary>The running host, or null if none is running.</summary>
    public SiloHost? Running => _running.Task is { IsCompletedSuccessfully: true } running ? running.Result.Host : null;

    private InstanceDatabase Database => _database ??= InstanceDatabase.Of(options.Value);

    /// <summary>Waits for a running silo and opens a connection to it for the application's client.</summary>
    public async Task<WebSocket> OpenSocketAsync(CancellationToken cancellationToken)
    {
        (SiloHost host, Task<Guid> bootstrapped, CancellationToken ending) = await _running.Task.WaitAsync(cancellationToken);
        return OwnConnection.Open(host.Groups, interfaces.Value, await bootstrapped.WaitAsync(cancellationToken), _log, ending);
    }

    /// <summary>
    /// Starts the silo before the application's own hosted services, so that locks and settings are available to them.
    /// If the silo is not ready within <see cref="MaxStart"/>, for example because the database is unavailable,
    /// application startup continues and the first requests wait instead.
    /// </summary>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        _runs = Task.Run(RunAsync, CancellationToken.None);
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(MaxStart);
        try
        {
            while (!(await _running.Task.WaitAsync(limit.Token)).Host.IsReady)
                await Task.Delay(ReadyInterval, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            InstanceLog.IsNotReady(_log, MaxStart);
        }
        settings.Follow(this);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Stops the silo after all other services have stopped. The method releases the locks of those services and then
    /// notifies the other instances that this instance is leaving.
    /// </summary>
    /// <remarks>
    /// This method waits for up to the application's shutdown timeout. If the database is unavailable, the method
    /// returns early, because Orleans would keep trying to record the shutdown for a minute. The other instances then
    /// detect the exit themselves. The instance that takes over increments the storage epoch, which blocks any further
    /// writes from this instance.
    /// </remarks>
    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        Task ending = EndAsync();
        for (bool isReported = false; !await EndsWithinAsync(ending, StopTimeout, cancellationToken); isReported = true)
        {
            if (cancellationToken.IsCancellationRequested)
                return;
            if (await FindFaultAsync(cancellationToken) is { } fault)
            {
                InstanceLog.StopsWithoutDatabase(_log, fault);
                await EndsWithinAsync(ending, LastTimeout, cancellationToken);
                return;
            }
            if (!isReported)
                InstanceLog.StillStops(_log);
        }
    }

    /// <summary>
    /// Cancels the silo. This is needed because a host that failed to start is disposed without being stopped first.
    /// </summary>
    public void Dispose() => _stopping.Cancel();

    private async Task<string?> FindFaultAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await Database.FindFaultAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return "The database did not respond";
        }
    }

    private static async Task<bool> EndsWithinAsync(Task ending, TimeSpan time, CancellationToken cancellationToken)
    {
        await ending.WaitAsync(time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return ending.IsCompleted;
    }

    private async Task EndAsync()
    {
        await services.GetRequiredService<CoordinatorClient>().DisposeAsync().AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _stopping.CancelAsync();
        await _runs;
    }

    private static TaskCompletionSource<RunningHost> NewRunning() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task RunAsync()
    {
        InstanceRun? run = null;
        TimeSpan pause = MinPause;
        while (!_stopping.IsCancellationRequested)
        {
            long startedAt = Stopwatch.GetTimestamp();
            bool isRejected = false;
            try
            {
                run ??= new InstanceRun(options.Value, interfaces.Value, Database, environment.IsDevelopment(), loggers, ServeAsync, _stopping.Token);
                await run.RunAsync();
                // All instances are switching to the other connection mode, so restart immediately.
                pause = MinPause;
                continue;
            }
            catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                string hint = InstanceRun.IsAddressUnavailable(e)
                    ? " If each instance reaches the database through its own proxy, set options.Address in AddCoordinator to "
                        + "the address at which other instances can reach this instance." : "";
                // Log each distinct error once, not on every attempt.
                if (!outage.Begun.IsCompleted || await outage.Begun != e.Message)
                    InstanceLog.TakesNoPart(_log, e.Message + hint);
                outage.End();
                outage.Begin(e.Message);
                isRejected = InstanceRun.IsStorageRejected(e);
            }
            pause = isRejected ? RejectedPause
                : Stopwatch.GetElapsedTime(startedAt) > RejectedPause ? MinPause
                : ExponentialBackoff.GetDelay(pause, MaxPause, doublings: 1);
            // Add jitter, so that instances do not all retry at once after a shared failure.
            await Task.Delay(ExponentialBackoff.ApplyJitter(pause, Random.Shared), _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Makes the host available until it fails or must stop.</summary>
    private async Task ServeAsync(RunningHost running, CancellationTokenSource ending)
    {
        _running.SetResult(running);
        Task outages = new InstanceOutages(Database, () => running.Host.IsReady, outage, _log).ReportAsync(ending.Token);
        try
        {
            await running.Host.Failed.WaitAsync(ending.Token);
        }
        finally
        {
            _running = NewRunning();
            // Close the connections before the silo stops, so that clients reconnect and wait for the next silo.
            await ending.CancelAsync();
            await outages;
        }
    }
}
