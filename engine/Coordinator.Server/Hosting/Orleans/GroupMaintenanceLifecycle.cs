using Coordinator.Grains;
using Coordinator.Server.Hosts;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>Runs the <see cref="GroupMaintenance"/> in an application's silo.</summary>
internal sealed class GroupMaintenanceLifecycle(
    IReadOnlyList<GroupGateway> gateways, ClusterIdentity cluster, IOptions<HttpInterfaceOptions> options, ILoggerFactory loggers)
    : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle)
    {
        GroupMaintenance? maintenance = null;
        lifecycle.Subscribe(
            nameof(GroupMaintenance), ServiceLifecycleStage.Active,
            _ =>
            {
                maintenance = new GroupMaintenance(gateways, cluster.Known, options.Value, loggers.CreateLogger("Coordinator"));
                return Task.CompletedTask;
            },
            _ => maintenance?.DisposeAsync().AsTask() ?? Task.CompletedTask);
    }
}
