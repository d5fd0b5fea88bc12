using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Faults;

internal sealed partial class SingleFaultInjector
{
    private bool TryPeers(FaultKind kind)
    {
        SimulatedPeer peer = AnyPeer();
        switch (kind)
        {
            case FaultKind.CrashAtOnce when peer.Newest is { } process:
                peer.Crash(process);
                return true;
            case FaultKind.CrashBetweenEffects when peer.Newest is { } process:
                process.CrashBetweenEffects();
                return true;
            case FaultKind.LongOutage when !peer.IsHeldDown:
                GoDownFor(peer);
                return true;
            case FaultKind.RollingRestart:
                RollingRestart(0);
                return true;
            case FaultKind.Pause when peer.Newest is { } process:
                process.Pause(Duration());
                return true;
            case FaultKind.Suspend:
                Suspend(peer);
                return true;
            case FaultKind.ClockJumpBack:
                peer.Clock.Jump(-random.Skewed(1_000, 5_000_000));
                return true;
            // Do not inject this fault on a leader. A forward jump of a leader's clock can shorten leases by up to an
            // election timeout, which safety rule 11 permits.
            case FaultKind.ClockJumpAhead when !peer.Processes.Exists(process => process.IsLeader):
                peer.Clock.Jump(random.Skewed(1_000, 30_000_000));
                return true;
            case FaultKind.DuplicateActivation when peer is { IsLost: false, Newest: not null, Processes.Count: < 3 }:
                peer.Start();
                return true;
            case FaultKind.SplitByAge when !world.IsSplitByAge:
                SplitByAge();
                return true;
            case FaultKind.StaleLeader when LeadingPeer() is { } stale:
                MakeStale(stale);
                return true;
            case FaultKind.LeaderChurn:
                Churn((int)random.Between(4, 16));
                return true;
            case FaultKind.LeaderLostInSnapshot:
                world.SnapshotSent = LoseLeaderInSnapshot;
                return true;
            case FaultKind.TailReplacementsLost:
                LoseTailReplacements();
                return true;
            case FaultKind.LeadershipTransfer when LeadingPeer() is { } leader:
                PeerId to = random.Pick(world.Peers).Id;
                leader.Newest?.Post(machine => machine.TransferLeadership(to));
                return true;
            default:
                return false;
        }
    }

    private void GoDownFor(SimulatedPeer peer)
    {
        peer.IsHeldDown = true;
        peer.CrashAll();
        Events.After(random.Between(2_000, 20_000) * 1_000, () => peer.IsHeldDown = false);
    }

    /// <summary>
    /// Starts a new process for every peer at once, while the old processes keep communicating among themselves.
    /// </summary>
    private void SplitByAge()
    {
        world.IsSplitByAge = true;
        foreach (SimulatedPeer peer in world.Peers)
        {
            if (peer is { IsLost: false, IsHeldDown: false, IsRetired: false, Processes.Count: 1 })
                peer.Start();
        }
        Events.After(random.Between(500, 8_000) * 1_000, () => world.IsSplitByAge = false);
    }

    /// <summary>
    /// Pauses a leader until it has been replaced, and keeps it partitioned from the other peers when it resumes.
    /// </summary>
    private void MakeStale(SimulatedPeer leader)
    {
        long pausedUs = Scenario.Options.ElectionTimeoutUs * random.Between(1, 6);
        if (random.Chance(0.5))
        {
            leader.Newest?.Pause(pausedUs);
            Isolate(leader, pausedUs * 2);
        }
        else
        {
            // Pause the leader just after it has asked a quorum to confirm a read. The quorum's responses then wait in
            // its inbox, together with the new reads that arrive during the pause.
            leader.Newest?.PauseInReadRound(pausedUs, () => Events.After(random.Skewed(1_000, 100_000), () => Isolate(leader, pausedUs * 2)));
        }
    }

    /// <summary>
    /// Crashes or isolates each leader soon after its election. Entries of several terms then exist on only some peers
    /// (figure 8 of the Raft paper).
    /// </summary>
    private void Churn(int rounds)
    {
        if (rounds == 0 || IsOver)
            return;
        if (LeadingPeer() is { } leader)
        {
            if (random.Chance(0.5))
                leader.CrashAll();
            else
                Isolate(leader, Scenario.Options.ElectionTimeoutUs * random.Between(1, 4));
        }
        Events.After(random.Between(1, 2 * Scenario.Options.ElectionTimeoutUs), () => Churn(rounds - 1));
    }

    /// <summary>Crashes the sender of a snapshot before the receiver's slow database has stored it.</summary>
    private void LoseLeaderInSnapshot(SimulatedPeerProcess leader, SimulatedPeer receiver)
    {
        long electionTimeoutUs = Scenario.Options.ElectionTimeoutUs;
        Misbehave(
            receiver.Database,
            new StorageFaultProfile { SlowChance = 0.8, SlowMaxUs = 8 * electionTimeoutUs },
            random.Between(1, 10) * electionTimeoutUs);
        Events.After(random.Below(20_000), () =>
        {
            if (leader.IsAlive)
                leader.Owner.Crash(leader);
        });
    }

    /// <summary>
    /// Changes leaders repeatedly while the databases drop some of the writes that replace conflicting log entries. A
    /// peer can then apply new entries while its stored log still contains the old entries at the same indexes.
    /// </summary>
    private void LoseTailReplacements()
    {
        int rounds = (int)random.Between(4, 16);
        foreach (SimulatedDatabase database in world.Databases)
            Misbehave(database, new StorageFaultProfile { TailReplacementLostChance = random.Fraction() }, rounds * Scenario.Options.ElectionTimeoutUs);
        Churn(rounds);
    }

    private void Isolate(SimulatedPeer peer, long durationUs)
    {
        for (int other = 0; other < world.Peers.Count; other++)
        {
            world.Network.Cut(peer.Place, other, durationUs);
            world.Network.Cut(other, peer.Place, durationUs);
        }
    }

    private void RollingRestart(int index)
    {
        if (index >= world.Peers.Count || IsOver)
            return;
        world.Peers[index].ProgramLevel = NextProgramLevel(world.Peers[index]);
        world.Peers[index].CrashAll();
        Events.After(random.Between(500, 4_000) * 1_000, () => RollingRestart(index + 1));
    }

    /// <summary>
    /// Chooses the version for a restart, usually the new one. A downgrade is possible only while the group's level has
    /// not been raised (safety rule 25).
    /// </summary>
    private int NextProgramLevel(SimulatedPeer peer)
    {
        bool mayGoBack = Scenario.FirstLevel < FeatureLevels.Known && peer.ProgramLevel == FeatureLevels.Known
            && world.Coverage[CoverageEvent.FeatureLevelRaised] == 0;
        return mayGoBack && random.Chance(0.3) ? Scenario.FirstLevel : FeatureLevels.Known;
    }

    /// <summary>Suspends a machine, whose clock stops while real time continues.</summary>
    private void Suspend(SimulatedPeer peer)
    {
        long durationUs = Duration();
        peer.Clock.Suspend();
        foreach (SimulatedPeerProcess process in peer.Processes)
            process.Pause(durationUs);
        Events.After(durationUs, peer.Clock.Resume);
    }
}
