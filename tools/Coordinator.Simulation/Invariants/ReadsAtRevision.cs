using Coordinator.Contracts;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Invariants;

/// <summary>Checks that a read at a past revision returns exactly the state at that revision, on any replica.</summary>
/// <remarks>
/// The read may fail with <c>Compacted</c> only if the revision was compacted at the response's log index. It may fail
/// with <c>RevisionInFuture</c> only if the whole group, and not just the replica, had not reached that revision
/// (safety rule 22).
/// </remarks>
internal sealed class ReadsAtRevision(ConfigLedger ledger, Happenings happenings) : Invariant
{
    protected override string Name => "reads at a revision";

    public override void ReadCompleted(SimulatedClient client, Query query, long floorIndex, QueryAnswer response)
    {
        long revision = query.GetConfig?.Revision ?? query.ListConfig?.Revision ?? 0;
        if (revision == 0)
            return;
        string asked = $"client {client.Number} reads {query} at {response.Position.Index}";
        CheckFuture(query, revision, floorIndex, response, asked);
        long compacted = ledger.CompactedAt(response.Position.Index);
        Require(
            response.Error == ErrorCode.Compacted == revision < compacted,
            () => $"{asked}: got {response.Error}, but the history was compacted up to {compacted}");
        if (response.Error == ErrorCode.Compacted)
        {
            happenings.Count(Happening.ReadCompacted);
            Require(response.CompactedRevision == compacted,
                () => $"{asked}: got the compacted revision {response.CompactedRevision}, but expected {compacted}");
        }
        else if (response.Error is ErrorCode.Ok or ErrorCode.KeyNotFound)
        {
            happenings.Count(Happening.ReadAtRevision);
            CheckContents(query, revision, response, asked);
        }
    }

    private void CheckFuture(Query query, long revision, long floorIndex, QueryAnswer response, string asked)
    {
        bool isFuture = revision > ledger.RevisionAt(response.Position.Index);
        Require(response.Error == ErrorCode.RevisionInFuture == isFuture,
            () => $"{asked}: got {response.Error}, but the group was at revision {ledger.RevisionAt(response.Position.Index)}");
        if (!isFuture)
            return;
        happenings.Count(Happening.ReadInFuture);
        Require(!query.Serializable, () => $"{asked}: a serializable read reported a future revision without consulting the group");
        Require(revision > ledger.RevisionAt(floorIndex), () => $"{asked}: reported as a future revision, but it was acknowledged before the read started");
    }

    private void CheckContents(Query query, long revision, QueryAnswer response, string asked)
    {
        ConfigEntry?[] all = query.GetConfig is { } get
            ? [ledger.AtRevision(get.Key, revision)?.Entry]
            : [.. ledger.AllKeys(query.ListConfig.Prefix).Select(key => ledger.AtRevision(key, revision)?.Entry)];
        ConfigEntry[] expected = [.. all.OfType<ConfigEntry>()];
        if (query.ListConfig is { CountOnly: true })
        {
            Require(response.Count == expected.Length, () => $"{asked}: got {response.Count} keys, but expected {expected.Length}");
        }
        else
        {
            Require(response.Entries.SequenceEqual(expected),
                () => $"{asked}: got {string.Join(' ', response.Entries)}, but expected {string.Join(' ', expected.AsEnumerable())}");
        }
    }
}
