using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Faults;

/// <summary>
/// Injects one fault, with its own random stream. At most a minority of the voters ever loses its storage, so the group
/// can always recover.
/// </summary>
internal sealed partial class SingleFaultInjector(SimulatedWorld world, Prng random)
{
    private Scenario Scenario => world.Scenario;

    private EventQueue Events => world.Events;

    private bool IsOver => Events.NowUs >= Scenario.SafetyUs;

    /// <summary>
    /// Injects the fault. Returns <see langword="false"/> and changes nothing if there is no suitable target.
    /// </summary>
    public bool TryInject(FaultKind kind) => kind switch
    {
        FaultKind.CrashAtOnce or FaultKind.CrashBetweenEffects or FaultKind.LongOutage or FaultKind.RollingRestart
            or FaultKind.Pause or FaultKind.Suspend or FaultKind.ClockJumpBack or FaultKind.ClockJumpAhead
            or FaultKind.DuplicateActivation or FaultKind.SplitByAge or FaultKind.StaleLeader or FaultKind.LeaderChurn
            or FaultKind.LeaderLostInSnapshot or FaultKind.TailReplacementsLost or FaultKind.LeadershipTransfer => TryPeers(kind),
        FaultKind.PartitionSymmetric or FaultKind.PartitionOneWay or FaultKind.PartitionRing
            or FaultKind.IsolatedLeader or FaultKind.CloggedLink or FaultKind.NetworkStorm or FaultKind.CutOffClient
            or FaultKind.ConnectionsRefused =>
            TryNetwork(kind),
        FaultKind.ClientVanishes or FaultKind.ClientSuspended or FaultKind.WallClockSet
            or FaultKind.LateWrite or FaultKind.LateDowngrade => TryClients(kind),
        FaultKind.MembershipChange => TryMembership(),
        _ => TryStorage(kind),
    };

    private bool TryMembership()
    {
        world.Operator.Begin();
        return true;
    }

    private SimulatedPeer AnyPeer() => random.Chance(0.4) && LeadingPeer() is { } leader ? leader : random.Pick(world.Peers.FindAll(peer => !peer.IsRetired));

    private SimulatedPeer? LeadingPeer() => world.Peers.Find(peer => peer.Processes.Exists(process => process.IsLeader));

    /// <summary>
    /// Returns a random fault duration that is usually short, because a fault that lasts much longer than an election
    /// tests nothing new.
    /// </summary>
    private long Duration() => random.Skewed(20_000, 12_000_000);
}
