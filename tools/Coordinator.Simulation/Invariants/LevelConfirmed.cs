using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>The group's feature level rises only when an operator has said so: until then silos may go back (rule 25).</summary>
internal sealed class LevelConfirmed(Func<World> world) : Invariant
{
    protected override string Name => "the level is confirmed";

    public override void Committed(PeerProcess process, CommittedEntry entry)
    {
        if (entry.Command?.RaiseFeatureLevel is { } raise)
        {
            int confirmed = world().Upgrade.Confirmed;
            Require(raise.Level <= confirmed, () => $"entry {entry.Index} raises the level to {raise.Level}, confirmed is {confirmed}");
        }
    }
}
