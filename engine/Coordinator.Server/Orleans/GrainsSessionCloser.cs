using Coordinator.Client.Orleans;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>
/// Closes the session of the silo's grains during shutdown, after the last grain has deactivated and while the cluster
/// is still reachable. Their locks are then released immediately instead of at session expiry.
/// </summary>
internal sealed class GrainsSessionCloser(
    IServiceProvider services, ISiloStatusOracle silos, SiloEnding ending) : ILifecycleParticipant<ISiloLifecycle>
{
    // Grains use the first factory, and the application's other services use the second. Both are resolved lazily
    // because they are created with the silo.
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

    /// <summary>
    /// Drains the clients. This is needed even if other silos could handle a late call, because they may be stopping
    /// too.
    /// </summary>
    private async Task DrainAsync()
    {
        await ending.BeginAsync();
        await Task.WhenAll(Factories.Select(grains => grains.DrainAsync(IsAlone)));
    }

    /// <summary>
    /// Returns whether a new connection can succeed. Local connections close when the silo begins to stop, and a new
    /// one would be placed here again until the other silos know about the shutdown.
    /// </summary>
    private bool ReachesOthers() => !ending.Token.IsCancellationRequested || (silos.CurrentStatus != SiloStatus.Active && !IsAlone);
}
