using Coordinator.Grains;
using Coordinator.Server.Access;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>Runs a <see cref="SecretPrefixRecorder"/> in an application's silo.</summary>
internal sealed class SecretPrefixLifecycle(
    IReadOnlyList<GroupGateway> gateways, ClusterIdentity cluster, IOptions<HttpInterfaceOptions> options, ILogger<SecretPrefixLifecycle> log)
    : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle)
    {
        SecretPrefixRecorder? recorder = null;
        lifecycle.Subscribe(
            nameof(SecretPrefixRecorder), ServiceLifecycleStage.Active,
            _ =>
            {
                recorder = new SecretPrefixRecorder(() => cluster.IsKnown && gateways.All(group => group.IsReady) ? gateways : null, options.Value, log);
                return Task.CompletedTask;
            },
            _ => recorder?.DisposeAsync().AsTask() ?? Task.CompletedTask);
    }
}
