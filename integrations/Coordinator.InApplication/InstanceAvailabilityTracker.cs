using System.Diagnostics;
using Coordinator.Client.Connection;
using Coordinator.Client.Machine;
using Coordinator.Contracts;
using Coordinator.Hosting;
using Coordinator.Peers;
using Coordinator.Replica.State;
using Coordinator.Server.Instances;
using Coordinator.Server.Instances.Streams;
using Microsoft.Extensions.Logging;

namespace Coordinator.InApplication;

/// <summary>
/// Tracks whether this instance can serve requests, and why it cannot. The log, the readiness check and the client's
/// exceptions all report the same cause. The database is not probed while the instance is ready.
/// </summary>
internal sealed class InstanceAvailabilityTracker(OutageSignal outage, bool isResettable, ILogger log) : ILocalServer
{
    /// <summary>The longest time for which the application's startup and brief requests wait for the silo.</summary>
    public static readonly TimeSpan MaxStart = TimeSpan.FromSeconds(15);

    /// <summary>The time that waiting requests get to connect and complete after the silo has become ready.</summary>
    private static readonly TimeSpan FirstResponseTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan StartCheckInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private static readonly InstanceFailure DatabaseReturned =
        new("The database is available again, and this instance is waiting for the primary instance.", InstanceFailureKind.Other);

    private readonly Lock _gate = new();
    private readonly TaskCompletionSource _settled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private (long Since, TimeSpan For) _start;
    private volatile RunningSiloHost? _running;
    private volatile PrimaryStreamConnector? _lastRoute;
    private volatile bool _needsOperator;
    private volatile bool _awaitsDatabase;
    private int? _level;

    /// <summary>Completes when the instance is first ready, or when waiting longer for it would be useless.</summary>
    public Task Settled => _settled.Task;

    public bool IsResettable => isResettable;

    public bool IsStarting
    {
        get
        {
            lock (_gate)
                return Stopwatch.GetElapsedTime(_start.Since) < _start.For;
        }
    }

    /// <summary>The reason why no request can succeed before <see cref="BeginStart"/>, or null.</summary>
    public string? ProblemBeforeStart { get; set; }

    public string? Problem => outage.Begun is { IsCompleted: true } begun ? begun.Result : ProblemBeforeStart;

    public bool IsProblemPermanent => _needsOperator && Problem is not null;

    public string? GracePeriod => _running?.Host.GetGracePeriodEnds() is var (locks, leases) ? GracePeriodText.Of(locks, leases) : null;

    public string? Route => _running is { Route: null } ? "" : Connector?.Endpoint;

    public bool IsForwardingStalled => Connector is { IsOverridden: true } or { HasSurvivor: true };

    /// <summary>The connector of the running silo, or of the dead silo that is being replaced, or null.</summary>
    private PrimaryStreamConnector? Connector => _running is { } running ? running.Route : _lastRoute is { HasSurvivor: true } dead ? dead : null;

    /// <inheritdoc cref="Client.CoordinatorClientOptions.OpenRoute"/>
    public IMessageSocket? OpenRoute(Uri uri, TimeSpan maxStall, Action stalled, CancellationToken aborted) => uri.Host != PrimaryStreamConnector.Host ? null
        : (Connector ?? throw new IOException("This instance has no direct connections to other instances.")).Open(maxStall, stalled, aborted);

    /// <summary>Makes requests wait for a silo that is about to start.</summary>
    public void BeginStart()
    {
        ProblemBeforeStart = null;
        LimitStart(MaxStart);
    }

    /// <summary>Delays the application's startup until <see cref="Settled"/> or <see cref="MaxStart"/>.</summary>
    public async Task WaitForStartAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Settled.WaitAsync(MaxStart, cancellationToken);
        }
        catch (TimeoutException)
        {
            InstanceLogMessages.IsNotReady(log, DurationFormat.Of(MaxStart));
        }
    }

    /// <summary>Records that the instance is unavailable. A repeated failure is logged only once.</summary>
    public void Report(InstanceFailure failure) => Report(failure, logsChange: true);

    /// <summary>Follows the readiness of a host until the host must stop.</summary>
    public async Task FollowAsync(RunningSiloHost running, InstanceDatabase database)
    {
        if (_lastRoute is not null)
            running.Route?.Adopt(_lastRoute);
        (_running, _lastRoute) = (running, running.Route);
        bool hasJoined = false;
        long readyAt = Stopwatch.GetTimestamp();
        try
        {
            while (true)
            {
                if (running.IsReady && !running.HasDatabaseOutage)
                {
                    if (!hasJoined)
                        Join(running);
                    (hasJoined, readyAt) = (true, Stopwatch.GetTimestamp());
                    EndOutage();
                    if (_level is null && (_level = running.Host.FeatureLevel) < FeatureLevels.Known)
                        InstanceLogMessages.UpgradeIsUnconfirmed(log, _level.Value, FeatureLevels.Known);
                    _settled.TrySetResult();
                }
                else if (Stopwatch.GetElapsedTime(readyAt) >= CheckInterval)
                {
                    readyAt = Stopwatch.GetTimestamp();
                    // Keep the cause current. A restarting server reports several errors, which are one outage.
                    if (await FindFailureAsync(running, database) is { } failure)
                        Report(failure, logsChange: failure.Kind == InstanceFailureKind.DatabaseRejected);
                    else if (_awaitsDatabase)
                        Report(DatabaseReturned, logsChange: false);
                }
                TimeSpan interval = hasJoined ? CheckInterval : IsStarting ? StartCheckInterval : 10 * StartCheckInterval;
                await PollIntervalAligner.DelayAsync(interval, TimeProvider.System, running.Ending);
            }
        }
        catch (OperationCanceledException) when (running.Ending.IsCancellationRequested)
        {
            _running = null;
        }
    }

    private static async Task<InstanceFailure?> FindFailureAsync(RunningSiloHost running, InstanceDatabase database) =>
        await database.FindFaultAsync(running.Ending) is { } fault ? new(fault, InstanceFailureKind.DatabaseUnavailable)
        : running.RecentRejection is { } rejection ? new(rejection, InstanceFailureKind.DatabaseRejected)
        : running.Host.DatabaseHealth is { Refusals: [_, ..] unmet }
            ? new($"The PostgreSQL server does not meet the requirements: {string.Join("; ", unmet)}.", InstanceFailureKind.DatabaseRejected)
        : running.Host.StartProblem is { } problem ? new(problem, InstanceFailureKind.Other)
        : null;

    private void Report(InstanceFailure failure, bool logsChange)
    {
        LimitStart(TimeSpan.Zero);
        string? before;
        lock (_gate)
        {
            before = Problem;
            // A successful probe does not refute the failures that a running host reports about its own connections.
            _awaitsDatabase = failure.Kind == InstanceFailureKind.DatabaseUnavailable && (!logsChange || _running is null);
            // A running host's connections can be rejected temporarily, for example at the connection limit.
            _needsOperator = failure.Kind == InstanceFailureKind.DatabaseRejected
                ? failure.Message != _running?.RecentRejection
                : failure.Kind == InstanceFailureKind.ClusterRejected && !isResettable;
            if (before != failure.Message)
            {
                outage.End();
                outage.Begin(failure.Message);
            }
        }
        if (before is null || (logsChange && before != failure.Message))
            InstanceLogMessages.TakesNoPart(log, failure.Message);
        if (failure.Kind == InstanceFailureKind.DatabaseRejected)
            _settled.TrySetResult();
    }

    private void Join(RunningSiloHost running)
    {
        if (IsStarting)
            LimitStart(FirstResponseTimeout);
        if (running.Address is { } address)
            InstanceLogMessages.TakesPart(log, address.ToString());
        else
            InstanceLogMessages.TakesPartThroughDatabase(log);
    }

    private void EndOutage()
    {
        lock (_gate)
        {
            _awaitsDatabase = false;
            if (Problem is null)
                return;
            outage.End();
        }
        InstanceLogMessages.ServesAgain(log);
    }

    private void LimitStart(TimeSpan time)
    {
        lock (_gate)
            _start = (Stopwatch.GetTimestamp(), time);
    }
}
