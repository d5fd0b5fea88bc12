using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Raft;

namespace Coordinator.Grains;

/// <summary>
/// Reports the group's durability and database health. Any silo can report both, because every silo can reach every
/// database.
/// </summary>
internal sealed partial class OrleansGroup
{
    private static readonly TimeSpan PeersTimeout = TimeSpan.FromSeconds(20);

    private readonly long _startedAt = TimeProvider.System.GetTimestamp();

    /// <summary>
    /// Returns the group's durability, or <see langword="null"/> if no peer has reported the group's member list.
    /// </summary>
    public Durability? GetDurability()
    {
        GroupView view = Hosted.View();
        if (view.Members.Count == 0)
            return null;
        var members = new ConfState
        {
            Voters = IdsOf(view, member => member.Voter),
            VotersOutgoing = IdsOf(view, member => member.Outgoing),
        };
        return Durability.Of(members, voter => ServerOf(view, voter), DurabilityMarkers);
    }

    /// <summary>
    /// Returns whether the silo is still waiting after startup for all of the group's peers to run. The wait is
    /// normally short, because the peers of a stopped silo soon move to other silos. The wait has a time limit, because
    /// the silo can serve requests even if one peer cannot start. For example, that peer's database might be
    /// unavailable.
    /// </summary>
    public bool AwaitsPeers(GroupView view) => !view.AllCaughtUp && _silo.Time.GetElapsedTime(_startedAt) < PeersTimeout;

    public DatabaseHealth GetDatabaseHealth() => _silo.Health();

    private string DurabilityMarkers => _silo.Locations.IsShared
        ? (_silo.DurabilityMarker.IsKept ? "the durability marker file and the clients" : "the clients")
        : "the durability markers outside it and the clients";

    private static PeerId[] IdsOf(GroupView view, Func<MemberFact, bool> isWanted) =>
        [.. view.Members.Where(isWanted).Select(member => new PeerId(member.PeerId))];

    /// <summary>
    /// Returns the PostgreSQL server that stores a voter, or <see langword="null"/> if the voter is not running or its
    /// database is unreachable.
    /// </summary>
    private string? ServerOf(GroupView view, PeerId voter) =>
        view.Members.FirstOrDefault(member => member.PeerId == voter.Value) is { } member
        && view.FactOf(member) is { } fact && PeerStatusReport.Runs(fact)
            ? OtherSilos.NameOf(_silo.DatabaseAt(member.Silo)?.Health.System ?? 0)
            : null;
}
