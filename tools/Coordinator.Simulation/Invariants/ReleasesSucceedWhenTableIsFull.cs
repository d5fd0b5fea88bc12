using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a session can release its grants even when its request table is full. Other sessions may be waiting for
/// those resources.
/// </summary>
internal sealed class ReleasesSucceedWhenTableIsFull(LockReferenceModel ledger) : Invariant
{
    protected override string Name => "releases are never blocked";

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        if (entry is not { Result.Error: ErrorCode.TooManyOpenRequests, Command: { ReleaseLock: { Kind: not HoldingKind.Semaphore } release } command }
            || ledger.Level < FeatureLevels.ReleasesAlwaysPass)
        {
            return;
        }
        AcquireRequestModel? held = ledger.View(release.Kind, release.Name).Holders.Find(
            holder => holder.SessionId == command.SessionId && (release.Token == 0 || release.Token == holder.Token));
        Require(held is null, () => $"entry {entry.Index} rejects the release of {held}");
    }
}
