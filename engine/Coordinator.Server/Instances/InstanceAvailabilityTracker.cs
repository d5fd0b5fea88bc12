using Coordinator.Api.Health;
using Coordinator.Client.Machine.Connection;
using Coordinator.Client.Machine.Sessions;
using Coordinator.Contracts;
using Coordinator.Peers.Loop;
using Coordinator.Peers.Storage.Health;
using Coordinator.Replica.Hosting.Failover.Discontinuities;
using Coordinator.Replica.Hosting.Instances;
using Coordinator.Replica.State;
using Coordinator.Server.Instances.Direct.Streams;
using Coordinator.Transport.Channels;

namespace Coordinator.Server.Instances;

/// <summary>
/// Passes the readiness of the running host to the <see cref="InstanceLifecycle"/>, and gives the application that host
/// and the resulting status. The database is not probed while the instance is ready.
/// </summary>
internal sealed class InstanceAvailabilityTracker(InstanceLifecycleDriver lifecycle, ILogger log) : ILocalServer
{
    private static readonly TimeSpan SlowDatabaseTime = TimeSpan.FromSeconds(1);

    /// <summary>How long the client of a joining instance waits for a host before it tries the route again.</summary>
    private static readonly TimeSpan RouteRetryDelay = TimeSpan.FromMilliseconds(250);

    private volatile TaskCompletionSource _nextStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile RunningSiloHost? _latest;
    private volatile JoiningInstanceRoute? _joining;
    private int? _level;

    /// <summary>The running host, or null if none is running or the host is about to stop.</summary>
    public RunningSiloHost? Running => _latest is { Ending.IsCancellationRequested: false } running ? running : null;

    public bool IsResettable => lifecycle.IsResettable;

    public bool IsStarting => lifecycle.IsStarting;

    public bool IsJoining => lifecycle.Status.IsJoining;

    /// <summary>Whether this instance uses the primary instance, and has begun to start its own silo.</summary>
    public bool IsStartingSiloWhileJoining => IsJoining && _joining is { HasHeadStartEnded: true };

    /// <summary>The reason why no request can succeed in <see cref="InstanceState.NotStarted"/>, or null.</summary>
    public string? ProblemBeforeStart { get; init; }

    public string? Problem =>
        lifecycle.Status is var status && status is { State: InstanceState.NotStarted, Problem: null } ? ProblemBeforeStart : status.Problem;

    public bool IsProblemPermanent => lifecycle.Status.IsProblemPermanent;

    public string? GracePeriod => Running?.Host.GetGracePeriodEnds() is var (locks, leases, longTtls) ? GracePeriodText.Of(locks, leases, longTtls) : null;

    public ITakeoverProver? TakeoverProver { get; set; }

    /// <summary>Returns the name of the application's client, after the client's options have been created.</summary>
    public Func<string> ReadClientName { get; set; } = () => InstanceNames.Default;

    public string? Route => Running is { Route: null } ? "" : RefreshRoute().Route;

    public bool IsForwardingStalled => RefreshRoute().IsForwardingStalled;

    /// <inheritdoc cref="Client.CoordinatorClientOptions.OpenRoute"/>
    public IMessageSocket? OpenRoute(Uri uri, TimeSpan maxStall, Action stalled, CancellationToken aborted)
    {
        if (uri.Host != PrimaryStreamConnector.Host)
            return null;
        if (_latest?.Route is { } route)
            return route.Open(maxStall, stalled, aborted);

        return _joining?.Open(maxStall, stalled, aborted) ?? throw new IOException("This instance has no direct connections to other instances.");
    }

    /// <summary>Opens a stream for a client without a route, or returns null unless this instance joins.</summary>
    public IMessageSocket? OpenWhileJoining(TimeSpan maxStall, Action stalled, CancellationToken aborted) =>
        IsJoining && _latest is null ? _joining?.OpenUntilJoined(maxStall, stalled, aborted) : null;

    /// <summary>Lets the client use a route until the first host runs.</summary>
    public void UseWhileJoining(JoiningInstanceRoute joining, string route)
    {
        _joining = joining;
        lifecycle.Apply((machine, _) => machine.OnPrimaryReached(route));
    }

    /// <summary>Like <see cref="OpenSocketAsync"/>, but for a client that follows <see cref="Route"/>.</summary>
    /// <exception cref="IOException">No host has run, but a route exists for the next attempt.</exception>
    public async Task<IMessageChannel> OpenSocketUnlessRoutedAsync(CancellationToken cancellationToken)
    {
        Task started = _nextStarted.Task;
        if (_latest is null)
        {
            Task routed = IsJoining ? Task.Delay(RouteRetryDelay, lifecycle.Time, CancellationToken.None) : lifecycle.Joining;
            if (await Task.WhenAny(started, routed).WaitAsync(cancellationToken) != started)
                throw new IOException("This instance is still starting, and has reached the primary instance.");
        }

        return await OpenSocketAsync(cancellationToken);
    }

    /// <summary>Waits for a running host, and opens an in-memory client connection to it.</summary>
    public async Task<IMessageChannel> OpenSocketAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            // Read the signal before the host, so that a concurrent start cannot be missed.
            Task nextStarted = _nextStarted.Task;
            if (Running is { } running)
            {
                Guid clusterId = await running.Bootstrapped.WaitAsync(cancellationToken);
                return InProcessConnection.Open(running.Host.Groups, running.Interfaces, clusterId, log, running.Ending);
            }
            await nextStarted.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Delays the application's startup until the instance has settled, but only for a limited time.</summary>
    public async Task WaitForStartAsync(CancellationToken cancellationToken)
    {
        try
        {
            await lifecycle.Settled.WaitAsync(InstanceLifecycle.MaxStart, lifecycle.Time, cancellationToken);
        }
        catch (TimeoutException)
        {
            if (lifecycle.Status is { IsJoining: true, Problem: null })
                InstanceLogMessages.CannotTakeOver(log, DurationFormat.Of(InstanceLifecycle.MaxStart));
            else
                InstanceLogMessages.IsNotReady(log, DurationFormat.Of(InstanceLifecycle.MaxStart));
        }
    }

    /// <summary>Delays an HTTP request that arrives before the first host of a joining instance is ready.</summary>
    public async Task WaitWhileJoiningAsync(CancellationToken cancellationToken)
    {
        if (!lifecycle.Status.IsJoining || !IsStarting)
            return;

        await lifecycle.Settled.WaitAsync(InstanceLifecycle.MaxStart, lifecycle.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Follows the readiness of a host until the host must stop.</summary>
    public async Task FollowAsync(RunningSiloHost running, InstanceDatabase database)
    {
        running.Interfaces.FindInstanceProblems = () => FindProblems(running, database);
        running.Route?.Start(_latest?.Route, _joining);
        lifecycle.Apply((machine, now) => machine.OnHostStarted(now));
        (TaskCompletionSource started, _latest, _nextStarted) = (_nextStarted, running, new(TaskCreationOptions.RunContinuationsAsynchronously));
        started.SetResult();
        try
        {
            while (true)
            {
                await CheckAsync(running, database);
                await PollIntervalAligner.DelayAsync(lifecycle.Apply((machine, now) => machine.GetCheckDelay(now)), lifecycle.Time, running.Ending);
            }
        }
        catch (OperationCanceledException) when (running.Ending.IsCancellationRequested)
        {
            // The host stops.
        }
        finally
        {
            lifecycle.Apply((machine, now) => machine.OnHostStopping(now));
        }
    }

    private static async Task<InstanceFailure?> FindFailureAsync(RunningSiloHost running, InstanceDatabase database)
    {
        if (await database.FindFaultAsync(running.Ending) is { } fault)
            return new(fault, InstanceFailureKind.DatabaseUnavailable);
        if (running.Host.DatabaseHealth?.RecentRejection is { } rejection)
            return new(rejection, InstanceFailureKind.ConnectionRejected);
        if (running.Host.DatabaseHealth is { Refusals: [_, ..] unmet })
            return new($"The PostgreSQL server does not meet the requirements: {string.Join("; ", unmet)}.", InstanceFailureKind.DatabaseRejected);
        if (running.Host.Groups.Select(group => group.MinimumLevel.Problem).FirstOrDefault(problem => problem is not null) is { } obstacle)
            return new(obstacle, InstanceFailureKind.Other);
        if (running.Host.StartProblem is { } problem)
            return new(problem, InstanceFailureKind.Other);

        return null;
    }

    /// <summary>Returns the health check's problems, and a database outage before the primary reports it.</summary>
    private IEnumerable<HealthProblem> FindProblems(RunningSiloHost running, InstanceDatabase database)
    {
        InstanceStatus status = lifecycle.Status;
        if (running.HeartbeatFailure is { } failure)
        {
            yield return new(
                HealthState.Unavailable, "DatabaseUnavailable", "This instance cannot use the database.",
                status.Problem ?? $"{DatabaseOutageTracker.NameOf(database.ConnectionString)}: {failure}.");
        }
        else if (status.Problem is { } problem)
        {
            yield return new(HealthState.Unavailable, "InstanceUnavailable", "This instance cannot serve requests.", problem);
        }
        else if (running.DatabaseStall is var stall && stall >= SlowDatabaseTime)
        {
            // A starved thread pool also delays heartbeats, so only their failure proves an outage.
            yield return new(
                HealthState.Degraded, HealthProblem.DatabaseUnresponsive, "The database is not responding, or this instance is overloaded.",
                $"A heartbeat has waited for {DatabaseOutageTracker.NameOf(database.ConnectionString)} for {DurationFormat.Of(stall)}.")
            {
                AffectsRequests = false,
            };
        }

        if (status.OutdatedInstances is { } names)
            yield return new(HealthState.Degraded, "InstancesOutdated", "Some instances are outdated.", $"{InstanceLogMessages.OutdatedAdvice}: {names}.");
    }

    private InstanceStatus RefreshRoute()
    {
        Running?.Route?.Refresh();
        return lifecycle.Status;
    }

    private async Task CheckAsync(RunningSiloHost running, InstanceDatabase database)
    {
        bool awaitsInstances = AwaitsOtherInstances(running);
        bool isReady = running.IsReady && !running.HasDatabaseOutage && !awaitsInstances;
        // The other instances can have declared this instance dead during the outage, which its silo learns only later.
        bool endsOutage = isReady && lifecycle.Status.Problem is not null;
        if (endsOutage)
            isReady = await running.ConfirmMembershipAsync();
        running.Route?.Refresh();
        // An application's own silo opens no streams.
        if (running is { Address: not null, Route: null })
            lifecycle.Apply((machine, _) => machine.OnPlacement(new(running.Host.Groups.Any(group => group.Leader() is not null), isReady ? "" : null)));
        if (isReady)
        {
            LogFirstReadiness(running);
            IReadOnlyList<string> outdated = running.Host.FindOutdatedInstances();
            lifecycle.Apply((machine, now) =>
            {
                machine.OnOutdatedInstances(now, outdated);
                // A problem that was reported during this check lasts until the next check has confirmed its end.
                if (endsOutage || machine.Status.Problem is null)
                    machine.OnReady(now);
            });
            _joining?.Dispose();
        }
        else if (lifecycle.Apply((machine, now) => machine.OnNotReady(now)))
        {
            InstanceFailure? cause = await FindFailureAsync(running, database);
            if (awaitsInstances)
                cause ??= new InstanceFailure(CommandGate.ClosedDetail, InstanceFailureKind.Other);
            lifecycle.Apply((machine, _) => machine.OnDiagnosed(cause));
        }
    }

    /// <summary>Returns whether the primary instance serves only keep-alives (safety rule 35).</summary>
    private bool AwaitsOtherInstances(RunningSiloHost running) => running.Host.Groups.Any(group =>
    {
        if (group.LeaderInProcess is { } leader)
            return leader.Status.Detail == CommandGate.ClosedDetail;

        // The status of another instance costs more, so it is read only to decide whether an outage has ended.
        return lifecycle.Status.Problem is not null && group.GetStatus().Peers.Any(peer => peer.Detail == CommandGate.ClosedDetail);
    });

    private void LogFirstReadiness(RunningSiloHost running)
    {
        if (!lifecycle.Apply((machine, _) => machine.HasJoined))
        {
            if (running.Address is { } address)
                InstanceLogMessages.Joined(log, address.ToString());
            else
                InstanceLogMessages.JoinedThroughDatabase(log);
        }
        if (_level is null && (_level = running.Host.FeatureLevel) < FeatureLevels.Known)
            InstanceLogMessages.UpgradeIsUnconfirmed(log, _level.Value, FeatureLevels.Known);
    }
}
