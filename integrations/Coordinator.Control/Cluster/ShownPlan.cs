using Coordinator.Grains.Recovery;
using Coordinator.Raft;

namespace Coordinator.Control;

/// <summary>The JSON output of a group's recovery plan.</summary>
/// <param name="Voters">The ids of the voters. Lost voters are also listed by id.</param>
/// <param name="CertainIndex">
/// Entries up to this index are certainly committed. Later entries up to <paramref name="LastIndex"/> may be committed,
/// and a rebuild includes them.
/// </param>
/// <param name="LostCouldCommit">
/// Whether the lost voters could have committed later entries, which are then lost with them.
/// </param>
internal sealed record ShownPlan(
    Guid ClusterId, int Group, bool HasQuorum, IReadOnlyList<long> Voters, IReadOnlyList<long> LostVoters, long CertainIndex, long LastIndex,
    bool LostCouldCommit, IReadOnlyList<ShownSurvivor> Survivors, IReadOnlyList<ShownDamage> Damaged)
{
    public static ShownPlan Of(RecoveryPlan plan) => new(
        plan.ClusterId, plan.Group, plan.HasQuorum, IdsOf(plan.Voters), IdsOf(plan.LostVoters), plan.CertainIndex, plan.Best.LastIndex, plan.LostCouldCommit,
        [.. plan.Survivors.Select(one => new ShownSurvivor(
            one.Key.Peer.Value, one.Source, one == plan.Best, one.LastTerm.Value, one.FirstIndex, one.LastIndex, one.CommitIndex, plan.DroppedFrom(one), one.WentBack))],
        [.. plan.Damaged.Select(one => new ShownDamage(one.Key.Peer.Value, one.Source, one.Why))]);

    private static long[] IdsOf(IReadOnlyList<PeerId> peers) => [.. peers.Select(peer => peer.Value)];
}

/// <summary>A surviving peer in a recovery plan.</summary>
/// <param name="Source">The location that the peer's data was read from.</param>
/// <param name="DroppedFrom">
/// The first of its entries that the best log does not contain, or null if it contains all of them.
/// </param>
/// <param name="WentBack">The evidence that its database was rolled back, or null if it was not.</param>
internal sealed record ShownSurvivor(
    long Peer, string Source, bool IsBest, long LastTerm, long FirstIndex, long LastIndex, long CommitIndex, long? DroppedFrom, string? WentBack);

/// <summary>A corrupt peer in a recovery plan.</summary>
/// <param name="Why">The corrupt row and its problem.</param>
internal sealed record ShownDamage(long Peer, string Source, string Why);
