using Coordinator.Peers.Storage;
using Coordinator.Server.Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Instances;

/// <summary>
/// Requests through the database that an unreachable instance leaves the cluster. Otherwise, a developer's machine that
/// reaches only the database could keep the primary role from a shared environment.
/// </summary>
/// <remarks>
/// Invariant: only an instance outside Development writes a request, and only an instance in Development follows it.
/// A request names one silo generation, so it never affects a later start.
/// </remarks>
internal sealed class YieldRequester(ConnectionSource tables, bool isDevelopment)
{
    public Task RequestAsync(SiloAddress unreachable, CancellationToken cancellationToken) =>
        isDevelopment ? Task.CompletedTask : InstanceKeyTable.RequestYieldAsync(tables, unreachable, cancellationToken);
}
