using Coordinator.Grains;
using Coordinator.Server.Sessions;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>Runs <see cref="AbandonedSessionExpirer"/> while the silo is active.</summary>
internal sealed class AbandonedSessionExpirerRunner(IReadOnlyList<GroupGateway> gateways, ClusterIdentity cluster, ILoggerFactory loggers)
    : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle)
    {
        AbandonedSessionExpirer? sessions = null;
        lifecycle.Subscribe(
            nameof(AbandonedSessionExpirer), ServiceLifecycleStage.Active,
            _ =>
            {
                sessions = new AbandonedSessionExpirer(gateways, cluster.Known, loggers);
                return Task.CompletedTask;
            },
            _ => sessions?.DisposeAsync().AsTask() ?? Task.CompletedTask);
    }
}
