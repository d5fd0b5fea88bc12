using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Restores the table from a snapshot, first the resources and then the claims in log order.</summary>
internal sealed partial class HoldingTable
{
    /// <summary>Returns all claims in log order.</summary>
    public List<Claim> Claims()
    {
        var claims = new List<Claim>();
        foreach (SortedBlocks<string, Resource, OrdinalOrder> resources in _byKind)
        {
            foreach (Resource resource in resources.All())
            {
                AddFirstParts(resource.Holders, claims);
                AddFirstParts(resource.Queue, claims);
            }
        }
        claims.Sort((x, y) => x.Id.CompareTo(y.Id));
        return claims;
    }

    public void Restore(Resource resource, long delayUntilUs)
    {
        Remember(resource);
        // The entry index only breaks ties between items with the same deadline, which has no effect here.
        if (delayUntilUs != 0)
            Delay(resource, delayUntilUs, entryIndex: 0);
    }

    /// <summary>
    /// Copies the history from the group that this one is restored from. The grants that were held in that group are
    /// recorded as ended.
    /// </summary>
    public void TakeEnded(HoldingTable saved, long unixMs, long logTimeUs)
    {
        Ended.Take(saved.Ended);
        foreach (ClaimPart part in saved.Claims().Where(claim => claim.IsHolding).SelectMany(claim => claim.Parts))
            Ended.Add(part, HoldingEnd.Restored, endedBy: "", unixMs, logTimeUs);
    }

    public void RestoreWait(Claim claim, long nowUs) => Enqueue(claim, nowUs);

    /// <summary>
    /// Restores a granted claim. Claims must be restored in token order, and in log order within one token.
    /// </summary>
    public void RestoreHolding(Claim claim)
    {
        if (claim.Lease is not null)
            Remember(claim);
        Hold(claim);
        _electionsChanged.Clear();
    }

    /// <summary>
    /// Returns whether the first waiter of a resource could be granted. No valid state has such a waiter between
    /// entries.
    /// </summary>
    public bool HasOverlooked(Resource resource) =>
        resource.Queue.First is { } first && CanBeGranted(first.Value.Claim);

    private static void AddFirstParts(LinkedList<ClaimPart> parts, List<Claim> claims)
    {
        for (LinkedListNode<ClaimPart>? node = parts.First; node is not null; node = node.Next)
        {
            if (ReferenceEquals(node.Value.Claim.Parts[0], node.Value))
                claims.Add(node.Value.Claim);
        }
    }
}
