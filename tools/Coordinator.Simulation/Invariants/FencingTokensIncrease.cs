namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a fencing token is the index of the log entry that made the grant, and that the token of an exclusive
/// grant is greater than all earlier tokens. Grants from one entry share a token. A grant's token floor must be the
/// lowest token among the current holders, including the new holder (safety rule 18).
/// </summary>
internal sealed class FencingTokensIncrease : Invariant
{
    protected override string Name => "tokens and floors";

    public override void Granting(long index, AcquireRequestModel claim)
    {
        long last = claim.View.LastToken;
        bool isExclusive = !claim.IsShared && claim.Permits == 0;
        Require(claim.Token == index, () => $"entry {index} grants {claim}, whose token is not the entry's index");
        Require(claim.Token > last || (!isExclusive && claim.Token == last), () => $"{claim} follows token {last}");
        long floor = claim.View.Holders.Select(held => held.Token).Append(claim.Token).Min();
        Require(claim.Floor == floor, () => $"{claim} has the floor {claim.Floor}, but the lowest held token is {floor}");
    }
}
