using Coordinator.Grains;
using Coordinator.Server.Sessions;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>Runs <see cref="AbandonedSessions"/> while the silo is active.</summary>
internal sealed class AbandonedSessionsLifecycle(IReadOnlyList<GroupGateway> gateways, ClusterIdentity cluster, ILoggerFactory loggers)
    : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle)
    {
        AbandonedSessions? sessions = null;
        lifecycle.Subscribe(
            nameof(AbandonedSessions), ServiceLifecycleStage.Active,
            _ =>
            {
                sessions = new AbandonedSessions(gateways, cluster.Known, loggers);
                return Task.CompletedTask;
            },
            _ => sessions?.DisposeAsync().AsTask() ?? Task.CompletedTask);
    }
}
