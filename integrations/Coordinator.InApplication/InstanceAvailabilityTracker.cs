using Coordinator.Client.Connection;
using Coordinator.Client.Machine;
using Coordinator.Contracts;
using Coordinator.Peers;
using Coordinator.Replica.Instances;
using Coordinator.Replica.State;
using Coordinator.Server.Instances;
using Coordinator.Server.Instances.Streams;
using Microsoft.Extensions.Logging;

namespace Coordinator.InApplication;

/// <summary>
/// Passes the readiness of the running host to the <see cref="InstanceLifecycle"/>, and shows the resulting status to
/// the client. The database is not probed while the instance is ready.
/// </summary>
internal sealed class InstanceAvailabilityTracker(InstanceLifecycleDriver lifecycle, ILogger log) : ILocalServer
{
    private volatile RunningSiloHost? _running;
    private volatile PrimaryStreamConnector? _lastRoute;
    private int? _level;

    public bool IsResettable => lifecycle.IsResettable;

    public bool IsStarting => lifecycle.IsStarting;

    /// <summary>The reason why no request can succeed in <see cref="InstanceState.NotStarted"/>, or null.</summary>
    public string? ProblemBeforeStart { get; init; }

    public string? Problem =>
        lifecycle.Status is var status && status is { State: InstanceState.NotStarted, Problem: null } ? ProblemBeforeStart : status.Problem;

    public bool IsProblemPermanent => lifecycle.Status.IsProblemPermanent;

    public string? GracePeriod => _running?.Host.GetGracePeriodEnds() is var (locks, leases) ? GracePeriodText.Of(locks, leases) : null;

    public string? Route => _running is { Route: null } ? "" : Connector?.Endpoint;

    public bool IsForwardingStalled => Connector is { IsOverridden: true } or { HasSurvivor: true };

    /// <summary>The connector of the running silo, or of the dead silo that is being replaced, or null.</summary>
    private PrimaryStreamConnector? Connector => _running is { } running ? running.Route : _lastRoute is { HasSurvivor: true } dead ? dead : null;

    /// <inheritdoc cref="Client.CoordinatorClientOptions.OpenRoute"/>
    public IMessageSocket? OpenRoute(Uri uri, TimeSpan maxStall, Action stalled, CancellationToken aborted) => uri.Host != PrimaryStreamConnector.Host ? null
        : (Connector ?? throw new IOException("This instance has no direct connections to other instances.")).Open(maxStall, stalled, aborted);

    /// <summary>Delays the application's startup until the instance has settled, but only for a limited time.</summary>
    public async Task WaitForStartAsync(CancellationToken cancellationToken)
    {
        try
        {
            await lifecycle.Settled.WaitAsync(InstanceLifecycle.MaxStart, lifecycle.Time, cancellationToken);
        }
        catch (TimeoutException)
        {
            InstanceLogMessages.IsNotReady(log, DurationFormat.Of(InstanceLifecycle.MaxStart));
        }
    }

    /// <summary>Follows the readiness of a host until the host must stop.</summary>
    public async Task FollowAsync(RunningSiloHost running, InstanceDatabase database)
    {
        if (_lastRoute is not null)
            running.Route?.Adopt(_lastRoute);
        (_running, _lastRoute) = (running, running.Route);
        lifecycle.Apply((machine, now) => machine.OnHostStarted(now));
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
            _running = null;
        }
        finally
        {
            lifecycle.Apply((machine, now) => machine.OnHostStopping(now));
        }
    }

    private static async Task<InstanceFailure?> FindFailureAsync(RunningSiloHost running, InstanceDatabase database) =>
        await database.FindFaultAsync(running.Ending) is { } fault ? new(fault, InstanceFailureKind.DatabaseUnavailable)
        : running.RecentRejection is { } rejection ? new(rejection, InstanceFailureKind.ConnectionRejected)
        : running.Host.DatabaseHealth is { Refusals: [_, ..] unmet }
            ? new($"The PostgreSQL server does not meet the requirements: {string.Join("; ", unmet)}.", InstanceFailureKind.DatabaseRejected)
        : running.Host.StartProblem is { } problem ? new(problem, InstanceFailureKind.Other)
        : null;

    private async Task CheckAsync(RunningSiloHost running, InstanceDatabase database)
    {
        bool isReady = running.IsReady && !running.HasDatabaseOutage;
        if (running.Address is not null)
        {
            bool isPrimary = running.Host.Groups.Any(group => group.Leader() is not null);
            lifecycle.Apply((machine, _) => machine.OnPlaced(isPrimary, isReady));
        }
        if (isReady)
        {
            LogFirstReadiness(running);
            lifecycle.Apply((machine, now) => machine.OnReady(now));
        }
        else if (lifecycle.Apply((machine, now) => machine.OnNotReady(now)))
        {
            InstanceFailure? cause = await FindFailureAsync(running, database);
            lifecycle.Apply((machine, _) => machine.OnDiagnosed(cause));
        }
    }

    private void LogFirstReadiness(RunningSiloHost running)
    {
        if (!lifecycle.Apply((machine, _) => machine.HasJoined))
        {
            if (running.Address is { } address)
                InstanceLogMessages.TakesPart(log, address.ToString());
            else
                InstanceLogMessages.TakesPartThroughDatabase(log);
        }
        if (_level is null && (_level = running.Host.FeatureLevel) < FeatureLevels.Known)
            InstanceLogMessages.UpgradeIsUnconfirmed(log, _level.Value, FeatureLevels.Known);
    }
}
