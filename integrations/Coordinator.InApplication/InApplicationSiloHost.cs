using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Coordinator.Client;
using Coordinator.Client.Machine.Sessions;
using Coordinator.Contracts;
using Coordinator.Replica.Hosting.Instances;
using Coordinator.Server.Instances;
using Coordinator.Server.Instances.Environments;
using Coordinator.Server.Instances.WarmUp;
using Coordinator.Settings.Binding;
using Coordinator.Silo.Http;
using Coordinator.Transport.Channels;
using Microsoft.Extensions.Configuration;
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
/// Only a mistake in the deployment fails the application's startup, and no failure stops the application. If the silo
/// cannot continue, for example after a long process pause, a new silo replaces it. During shutdown, the silo keeps
/// running until the application's other services have stopped.
/// </remarks>
[SuppressMessage("Reliability", "CA1001", Justification = "The CancellationTokenSource has no timer, and its wait handle is not used.")]
internal sealed class InApplicationSiloHost(
    IOptions<InstanceOptions> options, IOptions<HttpInterfaceOptions> interfaces, InApplicationSettingsSource settings, InstanceEnvironment environment,
    InstanceLifecycleDriver lifecycle, InstanceAvailabilityTracker availability, IServiceProvider services, ILoggerFactory loggers)
    : IHostedLifecycleService, IAsyncDisposable, IDisposable
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan DisposeTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan DeferralCheckInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The time that is allowed for shutdown steps that need no database, such as notifying the other instances.
    /// </summary>
    private static readonly TimeSpan FinalStepsTimeout = TimeSpan.FromSeconds(1);

    private readonly ILogger _log = loggers.CreateLogger(InstanceLogMessages.Category);
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private Task? _runs;
    private Task _backgroundStart = Task.CompletedTask;
    private TimeSpan _stoppingAt;
    private volatile bool _isStopped;
    private volatile bool _isValidated;

    // The rejection of the latest attempt, until an attempt is admitted.
    private volatile ExceptionDispatchInfo? _rejection;

    // Create the InstanceDatabase only once. It detects later password changes only if it is created before the
    // connection string in the configuration changes for the first time.
    private InstanceDatabase? _database;

    private Task Runs => Volatile.Read(ref _runs) ?? Task.CompletedTask;

    public ITakeoverProver TakeoverProver => field ??= new DatabaseTakeoverProver(() => Database, new ExceptionSafeLogger(_log));

    private InstanceDatabase Database => _database ??= InstanceDatabase.Of(options.Value, lifecycle.IsResettable, _log);

    /// <summary>
    /// Waits for a running silo and opens a connection to it for the application's client. The first call starts the
    /// silo if the application's host has not started yet.
    /// </summary>
    public Task<IMessageChannel> OpenSocketAsync(CancellationToken cancellationToken)
    {
        Start();
        return availability.OpenSocketUnlessRoutedAsync(cancellationToken);
    }

    /// <summary>
    /// Starts the silo before the application's own hosted services, so that locks and settings are available to them.
    /// The application continues as soon as this instance has reached the primary instance.
    /// If the database is unusable, or the silo is not ready within <see cref="InstanceLifecycle.MaxStart"/>,
    /// application startup continues and the first requests wait instead. With
    /// <see cref="InstanceOptions.StartInBackground"/>, application startup continues immediately.
    /// </summary>
    /// <exception cref="OptionsValidationException">The configuration is invalid.</exception>
    /// <exception cref="InstanceRejectedException">This instance is not allowed to join.</exception>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        // A build tool starts the host. Prevent the background services from starting the silo.
        if (DesignTimeDetector.IsActive)
        {
            await _stopping.CancelAsync();
            return;
        }

        try
        {
            ValidateConfiguration();
            Start();
            Task settled = availability.WaitForStartAsync(_stopping.Token);
            Task usable = FollowSettingsAsync(settled);
            _backgroundStart = Task.WhenAll(settled, usable);
            if (options.Value.StartInBackground)
                return;

            await usable.WaitAsync(cancellationToken);
            _rejection?.Throw();
        }
        catch (Exception e) when (e is OptionsValidationException or InstanceRejectedException)
        {
            // A host that starts its services concurrently would wait for the startup tasks, which need a lock.
            services.GetService<IHostApplicationLifetime>()?.StopApplication();
            throw;
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Prepares for a takeover.</summary>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        if (!_stopping.IsCancellationRequested)
            FailoverJitWarmUp.Start(lifecycle, availability, () => _database?.Messages is null, new ExceptionSafeLogger(_log));
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        _stoppingAt = lifecycle.Now;
        return Task.CompletedTask;
    }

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
        _isStopped = true;
        Task ending = EndAsync();
        for (bool isReported = false; !await EndsWithinAsync(ending, StopTimeout, cancellationToken); isReported = true)
        {
            if (cancellationToken.IsCancellationRequested)
                return;
            if (await FindFaultAsync(cancellationToken) is { } fault)
            {
                InstanceLogMessages.StopsWithoutDatabase(_log, fault);
                await EndsWithinAsync(ending, FinalStepsTimeout, cancellationToken);
                return;
            }
            if (!isReported)
                InstanceLogMessages.StillStopping(_log);
        }
    }

    /// <summary>
    /// Cancels the silo. This is needed because a host that failed to start is disposed without being stopped first.
    /// </summary>
    public void Dispose() => _stopping.Cancel();

    /// <summary>
    /// Cancels the silo, and briefly waits for it to leave the cluster if the host was never stopped. Otherwise, the
    /// exit of a program that only takes a lock for a migration would look like a crash to the other instances.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (!_isStopped)
            await WaitForJoiningInstancesAsync(DisposeTimeout);
        await _stopping.CancelAsync();
        if (_isStopped)
            return;
        _isStopped = true;
        await EndsWithinAsync(Runs, DisposeTimeout, CancellationToken.None);
    }

    /// <exception cref="OptionsValidationException">The section has an unknown key or an invalid value.</exception>
    private void ValidateConfiguration()
    {
        if (_isValidated)
            return;

        CoordinatorSectionBinder section = new(services.GetRequiredService<IConfiguration>());
        section.BindStorage(new(), environment: null);
        section.BindStart(new());
        section.BindNetwork(new() { Address = options.Value.Address });
        section.Validate(services, _log);
        if (InstanceDatabase.FindConnectionStringProblem(options.Value) is { } problem)
            throw new OptionsValidationException(Options.DefaultName, typeof(InstanceOptions), [problem]);
        _isValidated = true;
    }

    /// <summary>Waits for the silo or the primary instance, and then lets the settings follow the cluster.</summary>
    private async Task FollowSettingsAsync(Task settled)
    {
        await await Task.WhenAny(settled, lifecycle.Joining);
        settings.Follow(availability);
    }

    private void Start()
    {
        lock (_gate)
        {
            if (_runs is not null || _stopping.IsCancellationRequested)
                return;
            lifecycle.Apply((machine, now) => machine.OnStarting(now));
            _stopping.Token.Register(() => lifecycle.Apply((machine, _) => machine.OnStopped()));
            _runs = Task.Run(RunAsync, CancellationToken.None);
        }
    }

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
        // The client has little time to release its locks, and must not spend that time on this instance's own delay.
        while (lifecycle.Status.State == InstanceState.Deferring)
            await Task.Delay(DeferralCheckInterval, lifecycle.Time);
        await services.GetRequiredService<CoordinatorClient>().DisposeAsync().AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await WaitForJoiningInstancesAsync(GetJoinTimeout());
        await _stopping.CancelAsync();
        // The wait for the start has no other outcomes than success and this cancellation.
        await _backgroundStart.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Runs;
    }

    /// <summary>Returns how long a stop can wait, so that the silo still leaves within the shutdown timeout.</summary>
    private TimeSpan GetJoinTimeout()
    {
        TimeSpan shutdownTimeout = services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;
        if (shutdownTimeout == Timeout.InfiniteTimeSpan)
            return shutdownTimeout;

        TimeSpan spare = shutdownTimeout - (lifecycle.Now - _stoppingAt) - StopTimeout;
        return TimeSpan.FromTicks(Math.Max(spare.Ticks, 0));
    }

    /// <summary>Keeps serving the instances that already use this one, until they are able to take over.</summary>
    private async Task WaitForJoiningInstancesAsync(TimeSpan timeout)
    {
        if (availability.Running is { JoiningInstances: { } joining } running)
            await EndsWithinAsync(joining.CloseAsync(), timeout, running.Ending);
    }

    private async Task RunAsync()
    {
        InstanceSiloRunner? run = null;
        while (!_stopping.IsCancellationRequested)
        {
            InstanceFailure? failure = null;
            lifecycle.Apply((machine, now) => machine.OnStarting(now));
            try
            {
                // A program can take a lock without starting its host.
                ValidateConfiguration();
                FirstRequestJitWarmUp.Start(options.Value, lifecycle, new ExceptionSafeLogger(_log));
                TimeSpan sessionTtl = services.GetRequiredService<IOptionsMonitor<CoordinatorClientOptions>>().CurrentValue.SessionTtl;
                run ??= new InstanceSiloRunner(
                    options.Value, environment, interfaces.Value, sessionTtl, Database, lifecycle, availability, loggers, _stopping.Token)
                {
                    ServesWhileJoining = true,
                };
                await run.RunAttemptAsync(admitted: () => _rejection = null);
            }
            // Orleans reports a canceled start in many ways, and none of them is a failure.
            catch (Exception) when (_stopping.IsCancellationRequested)
            {
                break;
            }
            catch (Exception e)
            {
                _rejection = e is InstanceRejectedException ? ExceptionDispatchInfo.Capture(e) : null;
                failure = InstanceFailureClassifier.Classify(e);
            }
            // Add jitter, so that instances do not all retry at once after a shared failure.
            TimeSpan delay = ExponentialBackoff.ApplyJitter(lifecycle.Apply((machine, now) => machine.OnAttemptEnded(now, failure)), Random.Shared);
            await Task.Delay(delay, lifecycle.Time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        await (run?.DisposeAsync() ?? ValueTask.CompletedTask);
    }
}
