using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Locks that a session may keep while nobody uses them there. Whoever else wants one has it asked back, and a try waits
/// for the answer, for a moment: it is refused only if the lock is in use, or its holder silent.
/// </summary>
internal sealed partial class HoldingTable
{
    /// <summary>Log time. An answer takes one message to the holder and one back.</summary>
    private const long KeptAnswerUs = 500_000;

    private static bool CanBeKept(AcquireLock acquire) => acquire is
    {
        Kept: true, Kind: HoldingKind.Lock, Shared: false, Also.Count: 0, MaxHoldUs: 0, Concurrent: true, Reentrant: false, Upgrade: false,
    };

    private void AskForKept(Claim claim, in ApplyContext context)
    {
        foreach (ClaimPart part in claim.Parts)
        {
            if (part.Resource.Holders.First?.Value is { Claim.IsKept: true, Asked: null } kept)
                AskFor(kept, reason: "", context);
        }
    }

    /// <summary>Whether nothing is in the claim's way but kept locks that were just asked for; then its try ends with that time.</summary>
    private bool AwaitsKept(Claim claim, in ApplyContext context)
    {
        if (_heldBack is not null)
            return false;
        long untilUs = 0;
        foreach (ClaimPart part in claim.Parts)
        {
            if (part.Resource.Queue.Count > 0)
                return false;
            if (Fits(part))
                continue;
            if (part.Resource.Holders.First?.Value is not { Claim.IsKept: true, Asked: { } asked })
                return false;
            untilUs = Math.Max(untilUs, ApplyContext.After(asked.SinceUs, KeptAnswerUs));
        }
        claim.DueUs = untilUs;
        return untilUs > context.LogTimeUs;
    }
}
