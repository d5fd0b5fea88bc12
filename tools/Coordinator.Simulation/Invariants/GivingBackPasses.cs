using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>However full a session's table of results is, it can release what it holds: others may wait for just that.</summary>
internal sealed class GivingBackPasses(HoldingLedger ledger) : Invariant
{
    protected override string Name => "what gives back gets through";

    public override void Committed(PeerProcess process, CommittedEntry entry)
    {
        if (entry is not { Result.Error: ErrorCode.TooManyOpenRequests, Command: { ReleaseLock: { Kind: not HoldingKind.Semaphore } release } command }
            || ledger.Level < FeatureLevels.ReleasesAlwaysPass)
        {
            return;
        }
        ObservedClaim? held = ledger.View(release.Kind, release.Name).Holders.Find(
            holder => holder.SessionId == command.SessionId && (release.Token == 0 || release.Token == holder.Token));
        Require(held is null, () => $"entry {entry.Index} refuses to release {held}");
    }
}
