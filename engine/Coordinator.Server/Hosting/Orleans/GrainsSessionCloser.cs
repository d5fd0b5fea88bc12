using Coordinator.Client.Orleans;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>
/// Closes the Coordinator session of this silo's grains during silo shutdown. The session is closed after the last
/// grain has deactivated and while the cluster is still reachable. The grains' locks are then released immediately
/// instead of when the session expires.
/// </summary>
internal sealed class GrainsSessionCloser(
    IServiceProvider services, ISiloStatusOracle silos, SiloStoppingSignal ending) : ILifecycleParticipant<ISiloLifecycle>
{
    // Grains use IGrainFactory, and the application's other services use IClusterClient. Both are resolved lazily,
    // because they are created together with the silo.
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
    /// Signals the shutdown and drains the calls of this silo's Coordinator clients. Draining is needed even if other
    /// silos could handle a late call, because those silos may be stopping too.
    /// </summary>
    private async Task DrainAsync()
    {
        // Signal before grains are deactivated, because the silo waits for their pending calls.
        await ending.BeginAsync();
        await Task.WhenAll(Factories.Select(grains => grains.DrainAsync(IsAlone)));
    }

    /// <summary>
    /// Returns whether a client in this silo can open a new connection. Connection grains in this silo close when it
    /// begins to stop. Until the other silos know about the shutdown, Orleans would place a new connection grain in
    /// this silo again, and that connection would fail too.
    /// </summary>
    private bool ReachesOthers() => !ending.Token.IsCancellationRequested || (silos.CurrentStatus != SiloStatus.Active && !IsAlone);
}
