using Coordinator.Grains;
using Coordinator.Grains.Backup;

namespace Coordinator.InApplication;

/// <summary>
/// A group for an instance's clients, whoever keeps the log: they notice a change of the keeper as one of the leader. What only a silo with a
/// peer can tell, this one does while it is the keeper.
/// </summary>
/// <param name="here">The group's gateway, while its peer runs in this instance; null: it doesn't.</param>
internal sealed class InstanceGateway(int group, TimeSpan leaderTimeout, OtherSilos others, Func<GroupGateway?> here)
    : GroupGateway(group, leaderTimeout, TimeProvider.System, others)
{
    public override GroupStatus GetStatus() => here()?.GetStatus() ?? base.GetStatus();

    public override Task<SavedGroup> SaveAsync(int group, CancellationToken abandoned) =>
        here()?.SaveAsync(group, abandoned) ?? base.SaveAsync(group, abandoned);
}
