using System.ComponentModel;
using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Summary statistics of a state, for inspecting a snapshot file.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StateContents
{
    public required int Keys { get; init; }

    /// <summary>The number of keys that are bound to a session.</summary>
    public required int BoundKeys { get; init; }

    public required int Sessions { get; init; }

    /// <summary>The number of grants, including leases.</summary>
    public required int Holdings { get; init; }

    public required int Leases { get; init; }

    public required int Waits { get; init; }

    public required long CompactedRevision { get; init; }

    /// <summary>The log time at which the grace period after a restore ends, or 0 if there is none.</summary>
    public required long HeldBackUntilUs { get; init; }

    /// <summary>
    /// The longest time for which a holder can still use a grant after its last renewal. This is the longest session or
    /// lease TTL plus the longest lock delay. The value covers only the grants in this state. Later grants may have had
    /// a longer TTL or lock delay.
    /// </summary>
    public required long LongestHoldUs { get; init; }

    /// <summary>
    /// The same bound as <see cref="LongestHoldUs"/>, but computed from each lease's remaining time instead of its full
    /// TTL. This bound is valid only if no lease was renewed after this state was saved.
    /// </summary>
    public long RemainingHoldUs { get; init; }

    public static StateContents Of(CoordinationState state)
    {
        ArgumentNullException.ThrowIfNull(state);
        int bound = 0;
        BlockSortedMap<string, ConfigRecord, OrdinalKeyComparer>.Cursor records = state.Config.Records.All();
        while (records.MoveNext())
            bound += records.Current.SessionId == 0 ? 0 : 1;
        List<LockClaim> claims = state.Holdings.Claims();
        return new StateContents
        {
            Keys = state.Config.Records.Count,
            BoundKeys = bound,
            Sessions = state.SessionCount,
            Holdings = claims.Count(claim => claim.IsHolding),
            Leases = state.Holdings.LeaseCount,
            Waits = claims.Count(claim => !claim.IsHolding),
            CompactedRevision = state.Config.OldestRevision,
            HeldBackUntilUs = state.Holdings.HeldBackUntilUs,
            LongestHoldUs = LongestHold(state, claims, lease => lease.Lease!.TtlUs),
            RemainingHoldUs = LongestHold(state, claims, lease => lease.DueUs - state.LogTimeUs),
        };
    }

    /// <summary>
    /// Returns a key that does not belong to this group in a cluster with the given number of groups, or
    /// <see langword="null"/> if there is none.
    /// </summary>
    public static string? KeyOfOtherGroup(CoordinationState state, int groups)
    {
        ArgumentNullException.ThrowIfNull(state);
        BlockSortedMap<string, ConfigRecord, OrdinalKeyComparer>.Cursor records = state.Config.Records.All();
        while (records.MoveNext())
        {
            if (GroupOfName.Of(records.Key, groups) != state.Membership.Group)
                return records.Key;
        }
        return null;
    }

    // The longest lock delay during which a former holder may still be using the resource. A longer delay can result
    // only from a minimum hold time, and in that case the holder has already stopped using the resource.
    private static readonly long LockDelayMaxUs = Limits.LockDelayMax.Ticks / TimeSpan.TicksPerMicrosecond;

    private static long LongestHold(CoordinationState state, List<LockClaim> claims, Func<LockClaim, long> leaseUs)
    {
        long ttlUs = 0;
        foreach (Session session in state.Sessions.ById.All())
            ttlUs = Math.Max(ttlUs, session.TtlUs);
        long delayUs = 0;
        foreach (LockClaim claim in claims)
        {
            ttlUs = Math.Max(ttlUs, claim.Lease is null ? 0 : leaseUs(claim));
            delayUs = Math.Max(delayUs, claim.LockDelayUs);
        }
        long longestUs = ttlUs + delayUs;
        foreach (HoldingKind kind in LockSnapshotSection.Kinds)
        {
            foreach (LockResource resource in state.Holdings.Of(kind).All())
                longestUs = Math.Max(longestUs, resource.Delay is { } delay ? Math.Min(delay.DueUs - state.LogTimeUs, LockDelayMaxUs) : 0);
        }
        // The group might have been saved during the grace period of an earlier restore. Holders from before that
        // restore can be active until the grace period ends.
        return Math.Max(longestUs, state.Holdings.HeldBackUntilUs == 0 ? 0 : state.Holdings.HeldBackUntilUs - state.LogTimeUs);
    }
}
