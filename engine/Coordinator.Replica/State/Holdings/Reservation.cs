using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Decides which requests can pass a claim that waits for several resources (rule 20). <see cref="DueItem.DueUs"/> is
/// the time of the next yield. That time follows from the claim and the log time, so snapshots do not store it.
/// </summary>
internal sealed class Reservation : DueItem
{
    // The index of the last entry in which the claim yielded.
    private long _yieldIndex;

    public Reservation(Claim claim, long nowUs)
        : base(claim.Id)
    {
        Claim = claim;
        DueUs = ReservationRules.NextYieldUs(claim.SinceUs, nowUs);
    }

    public Claim Claim { get; }

    /// <summary>Lets other requests pass the claim for the rest of the current entry.</summary>
    public void Yield(in ApplyContext context)
    {
        _yieldIndex = context.Index;
        DueUs = ReservationRules.NextYieldUs(Claim.SinceUs, context.LogTimeUs);
    }

    public bool IsInForce(in ApplyContext context) =>
        context.LogTimeUs - Claim.SinceUs >= ReservationRules.DelayUs && _yieldIndex != context.Index;

    /// <summary>
    /// Returns whether the session holds or waits for one of the claim's resources through an earlier request.
    /// </summary>
    /// <remarks>
    /// Later requests do not count. Otherwise, a session whose tasks overlap could pass the claim forever.
    /// </remarks>
    public bool IsBehind(Session session)
    {
        foreach (ClaimPart part in Claim.Parts)
        {
            if (session.HoldingsOf(part.Resource).Any(held => IsEarlier(held.Claim)))
                return true;
        }
        return session.Waits.TakeWhile(IsEarlier).Any(wait => wait.Parts.Exists(part => Claim.Parts.Exists(own => own.Resource == part.Resource)));
    }

    // An upgrade continues the shared lock that it replaced.
    private bool IsEarlier(Claim other) => (other.UpgradedFrom != 0 ? Math.Min(other.UpgradedFrom, other.Id) : other.Id) < Claim.Id;
}
