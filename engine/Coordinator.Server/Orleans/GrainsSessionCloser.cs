using Coordinator.Client.Orleans;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// Ends the session of the silo's own grains when the silo stops: after the last of them, and while it can still reach
/// the cluster. What they held is free at once, not only when the session has expired.
/// </summary>
internal sealed class GrainsSessionCloser(
    IServiceProvider services, ISiloStatusOracle silos, SiloEnding ending) : ILifecycleParticipant<ISiloLifecycle>
{
    // Grains use the first, the application's other services the second. Resolved late: both are made with the silo.
    private IEnumerable<IGrainFactory> Factories =>
        [services.GetRequiredService<IGrainFactory>(), services.GetRequiredService<IClusterClient>()];

    private bool IsAlone => silos.GetActiveSilos().All(silo => silo.Equals(silos.SiloAddress));

    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe(
            nameof(GrainsSessionCloser), ServiceLifecycleStage.ApplicationServices + 1,
            _ =>
            {
                foreach (IGrainFactory grains in Factories)
                    grains.SetReach(ReachesOthers);
                return Task.CompletedTask;
            },
            _ => Task.WhenAll(Factories.Select(grains => grains.EndCoordinatorAsync())));
        lifecycle.Subscribe(nameof(GrainsSessionCloser) + ".Drain", ServiceLifecycleStage.Active, _ => Task.CompletedTask, _ => DrainAsync());
    }

    /// <summary>Also where there are other silos, which could take a late call: they may stop at the same time.</summary>
    private async Task DrainAsync()
    {
        await ending.BeginAsync();
        await Task.WhenAll(Factories.Select(grains => grains.DrainAsync(IsAlone)));
    }

    /// <summary>
    /// Connections here end when the silo begins to stop. A new one would be placed here again until the other silos know that
    /// this one stops.
    /// </summary>
    private bool ReachesOthers() => !ending.Token.IsCancellationRequested || (silos.CurrentStatus != SiloStatus.Active && !IsAlone);
}
