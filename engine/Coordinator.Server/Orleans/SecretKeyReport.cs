using Coordinator.Grains.Orleans;
using Coordinator.Silo.Access;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Silo.Orleans;

/// <summary>Lets the other silos know which key this one encrypts secret values with, before it tells them anything.</summary>
internal sealed class SecretKeyReport(OrleansGroups groups, IOptions<HttpInterfaceOptions> options) : ILifecycleParticipant<ISiloLifecycle>
{
    public void Participate(ISiloLifecycle lifecycle) => groups.SecretKey = SecretKey.IdOfFirst(options.Value.SecretKeys);
}
