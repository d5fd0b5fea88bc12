using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that the feature level rises only after an operator's confirmation. Until then, silos can be downgraded (rule
/// 25).
/// </summary>
internal sealed class FeatureLevelNeedsConfirmation(Func<SimulatedWorld> world) : Invariant
{
    protected override string Name => "the level is confirmed";

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        if (entry.Command?.RaiseFeatureLevel is { } raise)
        {
            int confirmed = world().Upgrade.Confirmed;
            Require(raise.Level <= confirmed, () => $"entry {entry.Index} raises the level to {raise.Level}, but only level {confirmed} is confirmed");
        }
    }
}
