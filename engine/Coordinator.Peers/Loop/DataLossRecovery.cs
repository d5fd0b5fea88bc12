using Coordinator.Grains.Recovery;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Recovery;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Peers;

/// <summary>
/// Recovers a group from possible data loss in its only database, as after a failover to a lagging standby or after a
/// backup was restored. No peer can report what was lost, so the group restarts from the remaining data as if it
/// were restored from a snapshot file (safety rule 19).
/// </summary>
/// <remarks>
/// Invariants: no earlier fencing token, revision or epoch is reissued. All sessions, leases and locks end. No lock or
/// lease is granted until all former holders have had enough time to detect the loss.
/// <para><c>pg_upgrade</c> loses no data, so revision numbers and the key history are preserved after an upgrade.
/// Fencing tokens still jump ahead and locks still end, because the upgrade erases the evidence of any earlier failover
/// or restore.</para>
/// </remarks>
internal static class DataLossRecovery
{
    /// <summary>
    /// An upper bound on the number of log entries that the database can have lost. A new group's first log index is
    /// the current time in microseconds. On that scale, skipping this many indexes equals less than one hour.
    /// </summary>
    private const long MaxLostEntries = 1_000_000_000;

    /// <summary>An upper bound on the number of Raft terms that the database can have lost.</summary>
    private const long MaxLostTerms = 1_000_000;

    /// <summary>
    /// The minimum grace period after data loss. No locks are granted during the grace period. A minimum is needed
    /// because a lost session or lease may have had a longer TTL than any TTL that remains in the database.
    /// </summary>
    private static readonly TimeSpan MinHoldBack = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Returns whether <c>pg_upgrade</c> alone can explain how the database has changed since the peer's last
    /// activation. <c>pg_upgrade</c> assigns a new system identifier, starts at timeline 1 and keeps the rows. Before
    /// PostgreSQL 15, the tool also changes the database's OID.
    /// </summary>
    public static bool MayBeUpgrade(LoadedPeer loaded, StorageEvidence evidence) =>
        evidence.File?.Moment is { System: not 0 } last && evidence.VerdictOn(loaded) is null
        && loaded.Moment.System != last.System && loaded.Moment.Timeline <= 1
        && (last.Origin == 0 || DatabaseCopyDetector.HaveSameTransaction(loaded.Moment.Origin, last.Origin));

    /// <summary>
    /// Creates the peers' new stored state after possible data loss, and computes the grace period during which no
    /// locks are granted.
    /// </summary>
    /// <param name="isUpgrade">Whether <c>pg_upgrade</c> is the only change to the database.</param>
    /// <param name="now">The latest time that the server or the database has reported.</param>
    /// <exception cref="RecoveryException">The data was written by a newer version.</exception>
    public static (IReadOnlyList<NewPeer> Peers, GracePeriod HoldBack) Create(IReadOnlyList<LoadedPeer> peers, bool isUpgrade, DateTimeOffset now)
    {
        // The log that would win an election contains every committed entry that remains.
        LoadedPeer loaded = peers.MaxBy(peer => peer.Entries is [.., var last] && last.Index > peer.Snapshot.Pointer.Index
            ? (last.Term, last.Index)
            : (peer.Snapshot.Pointer.Term, peer.Snapshot.Pointer.Index))!;
        CoordinationState state = RaftLogReplayer.ReplayAll(loaded);
        // Indexes grow more slowly than the clock. A start ahead of a correct clock would be repeated by the next
        // restore of the same backup.
        long highest = Math.Max(state.AppliedIndex, state.Revision), nowUs = now.ToUnixTimeMilliseconds() * 1000;
        long start = nowUs > highest ? nowUs : highest + MaxLostEntries;
        Term term = new(peers.Max(peer => peer.HardState.Term.Value) + MaxLostTerms);
        // Use new storage IDs, so that the durability markers of the old storage no longer apply.
        Dictionary<PeerId, Guid> storageIds = peers.ToDictionary(peer => peer.Key.Peer, _ => GroupBootstrapper.RandomId());
        GroupMembership membership = state.Membership with
        {
            Peers = [.. state.Membership.Peers.Select(peer => peer with { StorageId = storageIds.GetValueOrDefault(peer.Id, peer.StorageId) })],
        };
        CoordinationState renewed = RestoredState.Recover(state, membership, start, term, GraceOf(state, loaded.Entries, isUpgrade), keepsHistory: isUpgrade);
        ReadOnlyMemory<byte> snapshot = renewed.Freeze().Serialize();
        HardState hardState = new(term, PeerId.None, start);
        NewPeer[] stored = [.. peers.Select(peer => new NewPeer(peer.Key, storageIds[peer.Key.Peer], hardState, start, term, snapshot))];
        return (stored, GracePeriod.RemainingIn(renewed));
    }

    /// <summary>
    /// Estimates the longest time for which a client can still use a lock that it held before the data loss. The TTLs
    /// in the lost log entries are unknown. Applications tend to reuse the same TTLs, so the estimate uses the TTLs in
    /// all remaining log entries, including entries for sessions and leases that have ended.
    /// </summary>
    private static GracePeriod GraceOf(CoordinationState state, IReadOnlyList<Entry> entries, bool isUpgrade)
    {
        GracePeriod grace = GracePeriod.Covering(state, isComplete: isUpgrade).AtLeast(GracePeriod.ForAll((long)MinHoldBack.TotalMicroseconds));
        return isUpgrade ? grace : grace.AtLeast(GracePeriod.CoveringLog(entries)).AtLeast(state.Skipped.GetRecentHolds(state.AppliedIndex));
    }
}
