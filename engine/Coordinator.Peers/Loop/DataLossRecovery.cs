using System.Buffers;
using Coordinator.Contracts;
using Coordinator.Grains.Recovery;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Recovery;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Peers;

/// <summary>
/// Recovers a single-peer group from possible data loss, for example after a failover to a lagging standby or after a
/// backup was restored. No other peer can report what was lost, so the group restarts from the remaining data as if it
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
    public const string Copied = "The database is a logical copy: it was restored from a dump, replicated logically or created from a template.";
    public const string CopiedWithAdvice = Copied + " Fencing tokens could repeat. Block the clients, start once with Coordinator:TrustStorage = true, "
        + "run \"coordctl snapshot save FOLDER --all\", and start with --restore FOLDER on empty databases. If the copy lost no write, TrustStorage suffices.";

    public const string OwnDatabaseCopiedWithAdvice = CopiedWithAdvice + " If the other peers still have a quorum, replace this peer instead.";

    public const string Upgraded = "The server was upgraded with pg_upgrade.";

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
    /// Returns the reason why stored data may be missing, or <see langword="null"/> if the database's history is
    /// continuous.
    /// </summary>
    /// <param name="evidence">The evidence from the peer's last activation.</param>
    public static string? GetDataLossReason(LoadedPeer loaded, StorageEvidence evidence)
    {
        DatabaseMoment last = evidence.File?.Moment ?? default;
        return evidence.VerdictOn(loaded)
            ?? (loaded.Moment.System != last.System ? "The database is on a different PostgreSQL server than before."
            : loaded.Moment.Timeline != last.Timeline ? "A standby was promoted, or a backup was restored."
            : last.Origin != 0 && loaded.Moment.Origin != last.Origin ? Copied
            : null);
    }

    /// <summary>
    /// Returns whether the database is a logical copy that nothing outside it can verify. A marker file that knows the
    /// peer's last activation can: it either proves a rollback or shows that the database was only moved.
    /// </summary>
    public static bool IsUnverifiedCopy(LoadedPeer loaded, StorageEvidence evidence) =>
        evidence is { IsTrusted: false, File: { Moment.Origin: not 0 } last } && last.Moment.Origin != loaded.Moment.Origin
        && last.Mark.Epoch < loaded.Epoch - 1 && evidence.VerdictOn(loaded) is null;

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
    /// Creates the peer's new stored state after possible data loss, and computes the grace period during which no
    /// locks are granted.
    /// </summary>
    /// <param name="isUpgrade">Whether <c>pg_upgrade</c> is the only change to the database.</param>
    /// <param name="now">The latest time that the server or the database has reported.</param>
    /// <returns><see langword="null"/> if the group has other peers, which then handle the recovery.</returns>
    /// <exception cref="RecoveryException">The data was written by a newer version.</exception>
    public static (NewPeer Peer, GracePeriod HoldBack)? Create(LoadedPeer loaded, bool isUpgrade, DateTimeOffset now)
    {
        RaftLogReplayer replay = new(new Survivor("the database", Guid.Empty, loaded));
        // In a single-peer group, every stored entry is committed.
        replay.ApplyTo(long.MaxValue);
        CoordinationState state = replay.State;
        GroupMembership membership = state.Membership;
        if (membership.Peers is not [var peer] || peer.Id != loaded.Key.Peer)
            return null;
        long start = Math.Max(now.ToUnixTimeMilliseconds() * 1000, Math.Max(state.AppliedIndex, state.Revision) + MaxLostEntries);
        Term term = new(loaded.HardState.Term.Value + MaxLostTerms);
        // Use a new storage ID, so that the durability markers of the old storage no longer apply.
        Guid storageId = GroupBootstrapper.RandomId();
        membership = membership with { Peers = [peer with { StorageId = storageId }] };
        CoordinationState renewed = RestoredState.Create(state, membership, start, term, GraceOf(state, loaded.Entries, isUpgrade), keepsHistory: isUpgrade);
        ArrayBufferWriter<byte> snapshot = new();
        renewed.WriteSnapshot(snapshot);
        NewPeer stored = new(loaded.Key, storageId, new HardState(term, PeerId.None, start), start, term, snapshot.WrittenMemory);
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
        return isUpgrade ? grace : grace.AtLeast(GracePeriod.Covering(
            entries.Where(entry => entry.Type == EntryType.Normal && !entry.Data.IsEmpty).Select(entry => Command.Parser.ParseFrom(entry.Data.Span))));
    }
}
