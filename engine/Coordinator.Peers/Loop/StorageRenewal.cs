using System.Buffers;
using Coordinator.Contracts;
using Coordinator.Grains.Recovery;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains;

/// <summary>
/// Where one peer is the whole group, nobody else can tell what its database has lost: by a fail-over to a standby that lagged, or by a backup that was
/// restored. So the group begins anew with what is there, as one that is restored from a file does (rule 19). Invariants: no token, revision or epoch
/// of before is given out again; all sessions, leases and holdings have ended; and nothing is granted until whoever had one must have noticed.
/// </summary>
/// <remarks>
/// <c>pg_upgrade</c> loses nothing, so revisions and their history continue after it. Tokens still jump and grants still
/// end, because the upgrade erases the evidence of a failover or restore that preceded it.
/// </remarks>
internal static class StorageRenewal
{
    public const string Copied = "The database is a logical copy: it was restored from a dump, replicated logically or created from a template.";
    public const string Upgraded = "The server was upgraded with pg_upgrade.";

    /// <summary>More entries than can be lost, and less than an hour of the microseconds by which first indexes are chosen.</summary>
    private const long LostEntriesMax = 1_000_000_000;

    /// <summary>Of elections that were lost.</summary>
    private const long LostTermsMax = 1_000_000;

    /// <summary>Whoever held something may have asked for more time than anybody of whom something is left.</summary>
    private static readonly TimeSpan HoldBackMin = TimeSpan.FromMinutes(1);

    /// <summary>Why something may be missing of what was stored; null: the database has gone on from where it was.</summary>
    /// <param name="evidence">Its moment is that of the peer's last activation.</param>
    public static string? Why(LoadedPeer loaded, StorageEvidence evidence)
    {
        DatabaseMoment last = evidence.File?.Moment ?? default;
        return evidence.VerdictOn(loaded)
            ?? (loaded.Moment.System != last.System ? "It is on another PostgreSQL server than before."
            : loaded.Moment.Timeline != last.Timeline ? "A standby has taken over, or a backup was restored."
            : last.Origin != 0 && loaded.Moment.Origin != last.Origin ? Copied
            : null);
    }

    /// <summary>
    /// Whether <c>pg_upgrade</c> alone can explain the differences. It assigns a new system identifier, starts at timeline 1
    /// and keeps the rows. Before PostgreSQL 15 it also changes the database's OID.
    /// </summary>
    public static bool MayBeUpgrade(LoadedPeer loaded, StorageEvidence evidence) =>
        evidence.File?.Moment is { System: not 0 } last && evidence.VerdictOn(loaded) is null
        && loaded.Moment.System != last.System && loaded.Moment.Timeline <= 1
        && (last.Origin == 0 || RowOrigin.HaveSameTransaction(loaded.Moment.Origin, last.Origin));

    /// <param name="isUpgrade">Whether <c>pg_upgrade</c> is the only change to the database.</param>
    /// <param name="now">By the clock that is ahead.</param>
    /// <returns>Null: the group has other peers, and they decide.</returns>
    /// <exception cref="RecoveryException">What is stored is a later program's.</exception>
    public static (NewPeer Peer, TimeSpan HoldBack)? Make(LoadedPeer loaded, bool isUpgrade, DateTimeOffset now)
    {
        LogReplay replay = new(new Survivor("the database", Guid.Empty, loaded));
        // A group's only peer has committed what it has stored.
        replay.ApplyTo(long.MaxValue);
        CoordinationState state = replay.State;
        GroupMembership membership = state.Membership;
        if (membership.Peers is not [var peer] || peer.Id != loaded.Key.Peer)
            return null;
        long start = Math.Max(now.ToUnixTimeMilliseconds() * 1000, Math.Max(state.AppliedIndex, state.Revision) + LostEntriesMax);
        Term term = new(loaded.HardState.Term.Value + LostTermsMax);
        // What witnesses know of the storage before says nothing about this.
        Guid storageId = GroupBootstrap.RandomId();
        long holdBackUs = Math.Max(
            isUpgrade ? StateContents.Of(state).RemainingHoldUs : LongestHoldUs(state, loaded.Entries), (long)HoldBackMin.TotalMicroseconds);
        membership = membership with { Peers = [peer with { StorageId = storageId }] };
        CoordinationState renewed = isUpgrade
            ? RestoredState.WithHistory(state, membership, start, term, holdBackUs)
            : RestoredState.Of(state, membership, start, term, holdBackUs);
        ArrayBufferWriter<byte> snapshot = new();
        renewed.WriteSnapshot(snapshot);
        NewPeer stored = new(loaded.Key, storageId, new HardState(term, PeerId.None, start), start, term, snapshot.WrittenMemory);
        return (stored, TimeSpan.FromMicroseconds(holdBackUs));
    }

    /// <summary>
    /// What was asked for in the lost entries is not known. Programs ask for the same times again and again, so those of the entries that are left count
    /// too, whether their sessions and leases have ended or not.
    /// </summary>
    private static long LongestHoldUs(CoordinationState state, IReadOnlyList<Entry> entries)
    {
        long ttlUs = 0;
        long delayUs = 0;
        foreach (Entry entry in entries)
        {
            if (entry.Type != EntryType.Normal || entry.Data.IsEmpty)
                continue;
            Command command = Command.Parser.ParseFrom(entry.Data.Span);
            ttlUs = Math.Max(ttlUs, Math.Max(command.CreateSession?.TtlUs ?? 0, command.AcquireLease?.TtlUs ?? 0));
            delayUs = Math.Max(delayUs, Math.Max(command.AcquireLock?.LockDelayUs ?? 0, command.AcquireLease?.LockDelayUs ?? 0));
        }
        return Math.Max(ttlUs + delayUs, StateContents.Of(state).LongestHoldUs);
    }
}
