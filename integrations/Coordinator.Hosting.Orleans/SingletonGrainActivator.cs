using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Server.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Hosting.Orleans;

/// <summary>
/// Keeps a singleton grain active by calling it. Only the grain's own lock prevents a second activation, so any number
/// of these services can run at once.
/// </summary>
internal sealed class SingletonGrainActivator(IGrainFactory grains, WorkContext work, IServiceProvider services) : LeaderBackgroundService
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>How long calls can fail in the ways of a failover before the service reports the failure.</summary>
    private static readonly TimeSpan FailoverTimeout = TimeSpan.FromMinutes(1);

    protected override async Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken)
    {
        IGrain grain = services.GetRequiredKeyedService<SingletonGrainDefinition>(work.Name).GetGrain(grains);
        List<Task> probes = [];
        long respondedAt = Stopwatch.GetTimestamp();
        while (true)
        {
            // Do not wait for the earlier calls, which a dead silo can hold until Orleans' response timeout.
            probes.Add(ActivationProbe.SendAsync(grain));
            probes[^1].Ignore();
            await Task.Delay(ProbeInterval, stoppingToken);
            foreach (Task probe in probes.FindAll(sent => sent.IsCompleted))
            {
                probes.Remove(probe);
                if (probe.IsCompletedSuccessfully)
                    respondedAt = Stopwatch.GetTimestamp();
                else if (!IsTransient(probe.Exception?.InnerException) || Stopwatch.GetElapsedTime(respondedAt) > FailoverTimeout)
                    await probe;
            }
        }
    }

    private static bool IsTransient(Exception? failure) =>
        failure is null or OperationCanceledException or OrleansException or TimeoutException or LockNotAcquiredException;
}

/// <summary>Identifies a singleton grain. Its service key is the name of its leader service.</summary>
internal sealed record SingletonGrainDefinition(Func<IGrainFactory, IGrain> GetGrain);
