using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Network;

namespace Coordinator.Simulation.Faults;

/// <summary>Injects the planned faults, restarts crashed peers, and heals all faults at the end.</summary>
internal sealed class FaultInjector(SimulatedWorld world, IReadOnlyList<PlannedFault> plan, Prng random)
{
    private bool _isOver;

    private EventQueue Events => world.Events;

    public void Start()
    {
        foreach (SimulatedPeer peer in world.Peers)
            peer.Start();
        world.Links?.Start();
        Supervise();
        foreach (PlannedFault fault in plan)
            Events.At(fault.AtUs, () => Inject(fault));
        if (!world.Scenario.HidesRollback)
            ScheduleBackups();
        world.Upgrade.Begin();
        world.Access?.Begin();
        world.Jobs?.Begin();
    }

    /// <summary>Stops injecting faults and heals the active ones. Lost storage stays lost.</summary>
    public void Heal()
    {
        _isOver = true;
        world.Coverage.Count(CoverageEvent.Healed);
        world.Trace.Add($"healed");
        world.Operator.Stop();
        world.Upgrade.Stop();
        world.Access?.Stop();
        world.Jobs?.Stop();
        world.Network.Heal();
        world.IsSplitByAge = false;
        world.SnapshotSent = null;
        world.Network.Faults = new NetworkFaultProfile();
        foreach (Storage.SimulatedDatabase database in world.Databases)
        {
            database.Start();
            database.Resume();
            database.Faults = Storage.StorageFaultProfile.None;
        }
        foreach (SimulatedPeer peer in world.Peers)
        {
            peer.IsHeldDown = false;
            // Shut down a peer whose storage was tampered with or damaged, if the problem has not been detected yet.
            // It might never be detected, because a state hash comparison needs more log entries and an idle group
            // writes none.
            if (peer.IsAltered || peer.IsDamaged)
                peer.CrashAll();
            peer.Clock.Resume();
            foreach (SimulatedPeerProcess process in peer.Processes)
                process.Unpause();
        }
        foreach (Clients.SimulatedLibraryApplication client in world.Clients.OfType<Clients.SimulatedLibraryApplication>())
            client.Wake();
    }

    /// <summary>Restarts crashed peers after a short delay, like systemd or an orchestrator.</summary>
    private void Supervise()
    {
        foreach (SimulatedPeer peer in world.Peers)
        {
            // A peer that has lost its storage is normally restarted only until it detects the loss. A peer whose
            // row was deleted is restarted occasionally, because a missing row is detected only at startup.
            bool isUnfound = peer is { IsFound: false } and ({ IsOld: true } or { IsDamaged: true })
                || (peer is { IsAltered: true, IsFound: false } && !_isOver);
            bool isStartable = !peer.IsRetired && (!peer.IsLost || isUnfound || (peer.IsEmptied && random.Chance(0.2)));
            if (peer.Newest is null && isStartable && !peer.IsHeldDown)
            {
                world.Coverage.Count(CoverageEvent.Restart);
                peer.Start();
            }
        }
        Events.After(random.Between(50_000, 1_000_000), Supervise);
    }

    private void ScheduleBackups() => Events.After(random.Between(200, 5_000) * 1_000, () =>
    {
        if (_isOver)
            return;
        random.Pick(world.Databases).TakeBackup();
        ScheduleBackups();
    });

    private void Inject(PlannedFault fault)
    {
        world.Trace.Add($"fault {fault.Number}: {fault.Kind}");
        if (new SingleFaultInjector(world, new Prng(fault.Seed)).TryInject(fault.Kind))
            world.Coverage.Count(fault.Kind);
        else
            world.Trace.Add($"fault {fault.Number}: no target");
    }
}
