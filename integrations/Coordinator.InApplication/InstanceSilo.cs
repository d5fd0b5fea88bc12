using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Net.WebSockets;
using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Hosting;
using Coordinator.Silo.Hosts;
using Coordinator.Silo.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.InApplication;

/// <summary>
/// The silo inside an instance of an application, with a host of its own: nothing of the application's Orleans, if it has one, is touched.
/// Invariants: neither its start nor its end decides over the application's; when it cannot go on, as after the process has stood still for
/// long, another one is started in its place; it serves the application's other services until all of them have stopped.
/// </summary>
[SuppressMessage("Reliability", "CA1001", Justification = "Its source has no timer, and no wait handle is used.")]
internal sealed class InstanceSilo(
    IOptions<InstanceOptions> options, IOptions<HttpInterfaceOptions> interfaces, InstanceSettings settings, IHostEnvironment environment,
    IServiceProvider services, KnownOutage outage, ILoggerFactory loggers)
    : IHostedLifecycleService, IDisposable
{
    private static readonly TimeSpan StartMax = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan ReadyInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan StopPatience = TimeSpan.FromSeconds(2);

    /// <summary>For what needs no database, such as to tell the others.</summary>
    private static readonly TimeSpan LastPatience = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(10);

    /// <summary>After a refusal that only an operator ends. Each try leaves a row in Orleans' table of members for a week.</summary>
    private static readonly TimeSpan RefusedPause = TimeSpan.FromMinutes(1);

    private readonly ILogger _log = loggers.CreateLogger(InstanceLog.Category);
    private readonly CancellationTokenSource _stopping = new();
    private volatile TaskCompletionSource<RunningHost> _running = NewRunning();
    private Task _runs = Task.CompletedTask;

    // Made once: it follows the password of the configuration from the one on that the application has started with.
    private InstanceDatabase? _database;

    /// <summary>Null: there is none now.</summary>
    public SiloHost? Running => _running.Task is { IsCompletedSuccessfully: true } running ? running.Result.Host : null;

    private InstanceDatabase Database => _database ??= InstanceDatabase.Of(options.Value);

    /// <summary>For the application's client: a connection to this silo, as soon as there is one.</summary>
    public async Task<WebSocket> OpenSocketAsync(CancellationToken cancellationToken)
    {
        (SiloHost host, Task<Guid> founded, CancellationToken ending) = await _running.Task.WaitAsync(cancellationToken);
        return OwnConnection.Open(host.Groups, interfaces.Value, await founded.WaitAsync(cancellationToken), _log, ending);
    }

    /// <summary>
    /// Before the application's own services, which find it ready. Without the database, or on a machine with much to do, they wait no
    /// longer than that: then their first requests wait.
    /// </summary>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        _runs = Task.Run(RunAsync, CancellationToken.None);
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(StartMax);
        try
        {
            while (!(await _running.Task.WaitAsync(limit.Token)).Host.IsReady)
                await Task.Delay(ReadyInterval, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            InstanceLog.IsNotReady(_log, StartMax);
        }
        settings.Follow(this);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// All other services have ended: what they held is given back, and then the others hear that this instance goes. As long as the
    /// application's shutdown may take, unless the database is away: Orleans would try for a minute to write there that this silo goes. The
    /// others find that out themselves, and what is left of it here is fenced off by their epochs.
    /// </summary>
    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        Task ending = EndAsync();
        for (bool isTold = false; !await EndsWithinAsync(ending, StopPatience, cancellationToken); isTold = true)
        {
            if (cancellationToken.IsCancellationRequested)
                return;
            if (await FindFaultAsync(cancellationToken) is { } fault)
            {
                InstanceLog.StopsWithoutDatabase(_log, fault);
                await EndsWithinAsync(ending, LastPatience, cancellationToken);
                return;
            }
            if (!isTold)
                InstanceLog.StillStops(_log);
        }
    }

    /// <summary>The host may have failed to start: then it is not stopped before.</summary>
    public void Dispose() => _stopping.Cancel();

    private async Task<string?> FindFaultAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await Database.FindFaultAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return "It has not answered";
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
        TimeSpan pause = PauseMin;
        while (!_stopping.IsCancellationRequested)
        {
            long startedAt = Stopwatch.GetTimestamp();
            bool isRefused = false;
            try
            {
                run ??= new InstanceRun(options.Value, interfaces.Value, Database, environment.IsDevelopment(), loggers, ServeAsync, _stopping.Token);
                await run.RunAsync();
                // The instances change to the other way to talk to each other, all at once.
                pause = PauseMin;
                continue;
            }
            catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                string hint = InstanceRun.IsAddressUnavailable(e)
                    ? " Where each instance reaches the database through a proxy of its own, say in AddCoordinator where the others reach it: options.Address." : "";
                // Once, and not with each try.
                if (!outage.Begun.IsCompleted || await outage.Begun != e.Message)
                    InstanceLog.TakesNoPart(_log, e.Message + hint);
                outage.End();
                outage.Begin(e.Message);
                isRefused = InstanceRun.IsStorageRejected(e);
            }
            pause = isRefused ? RefusedPause
                : Stopwatch.GetElapsedTime(startedAt) > RefusedPause ? PauseMin
                : ExponentialBackoff.GetDelay(pause, PauseMax, doublings: 1);
            // Not all instances at once, after something that has befallen them all.
            await Task.Delay(ExponentialBackoff.ApplyJitter(pause, Random.Shared), _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Until the host can't go on, or is to end.</summary>
    private async Task ServeAsync(RunningHost running, CancellationTokenSource ending)
    {
        _running.SetResult(running);
        Task outages = new InstanceOutages(Database, () => running.Host.IsReady, outage, _log).TellAsync(ending.Token);
        try
        {
            await running.Host.Failed.WaitAsync(ending.Token);
        }
        finally
        {
            _running = NewRunning();
            // Before the silo: clients then ask the next one, and wait for it.
            await ending.CancelAsync();
            await outages;
        }
    }
}
