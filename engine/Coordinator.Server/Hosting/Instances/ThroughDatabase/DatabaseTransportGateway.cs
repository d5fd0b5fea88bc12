using Coordinator.Grains;
using Coordinator.Grains.Backup;
using Coordinator.Peers;

namespace Coordinator.Server.Instances;

/// <summary>
/// The gateway through which an instance's clients reach a Raft group. To the clients, a change of the primary instance
/// looks like a leader change. Operations that need a local peer are available only while this instance is the primary.
/// </summary>
/// <param name="here">Returns the group's own gateway while its peer runs in this instance, otherwise null.</param>
/// <param name="failed">Returns the failed primary instances that this instance has replaced.</param>
internal sealed class DatabaseTransportGateway(
    int group, IGatewayHost host, TimeSpan leaderTimeout, RemoteSiloStatusCache others, Func<GroupGateway?> here, Func<IEnumerable<SiloStatus>> failed)
    : GroupGateway(group, host, leaderTimeout, TimeProvider.System, others)
{
    internal override int? KnownFeatureLevel => here()?.KnownFeatureLevel ?? base.KnownFeatureLevel;

    public override GroupStatus GetStatus() =>
        here()?.GetStatus() is { } own ? own with { Silos = [.. own.Silos, .. failed()] } : OnPrimary(base.GetStatus());

    public override Task<SavedGroup> SaveAsync(int group, CancellationToken abandoned) =>
        here()?.SaveAsync(group, abandoned) ?? base.SaveAsync(group, abandoned);

    /// <summary>Names the current primary instance, because the membership names the one that created a peer.</summary>
    private static GroupStatus OnPrimary(GroupStatus status) =>
        status.Silos is [var primary] ? status with { Peers = [.. status.Peers.Select(peer => peer with { Silo = primary.SiloId })] } : status;
}
