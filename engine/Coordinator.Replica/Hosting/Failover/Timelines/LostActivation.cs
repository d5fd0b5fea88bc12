using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica.Failover;

/// <summary>An activation whose commits a database failover has lost (safety rule 35).</summary>
/// <param name="Holds">The longest TTLs and lock delays that the activation accepted.</param>
/// <param name="Remaining">The time for which its holders can still be active.</param>
internal sealed record LostActivation(PeerKey Key, StorageMark Mark, GracePeriod Holds, GracePeriod Remaining)
{
    /// <summary>Returns whether the group must recover because of this loss.</summary>
    /// <param name="stored">The position in the peer's row, or null if the peer has left its group.</param>
    public bool RequiresRecovery(StorageMark? stored)
    {
        // Other storage with a lower epoch means that the failover has also undone a recovery.
        bool hasRecovered = stored is { } row && row.StorageId != Mark.StorageId && row.Epoch > Mark.Epoch;
        bool locksOutlastGracePeriod = Holds.LocksUs > GracePeriod.Minimum.LocksUs && Remaining.LocksUs > 0;
        bool leasesOutlastGracePeriod = Holds.LeasesUs > GracePeriod.Minimum.LeasesUs && Remaining.LeasesUs > 0;
        return !hasRecovered || locksOutlastGracePeriod || leasesOutlastGracePeriod;
    }
}
