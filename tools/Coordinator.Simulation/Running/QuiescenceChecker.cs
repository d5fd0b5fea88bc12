using Coordinator.Raft;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Network;

namespace Coordinator.Simulation.Running;

/// <summary>
/// Tests that an idle group stops its timers (quiesces) and later resumes correctly. The test runs after all faults
/// have been healed. In each round, the group quiesces, is woken in one of several ways, and must serve requests again.
/// </summary>
/// <remarks>
/// This is a separate phase because the group is not required to quiesce while the clients are active.
/// </remarks>
internal sealed class QuiescenceChecker(SimulatedWorld world, Prng random)
{
    private const int Rounds = 4;
    private const long TicksToRest = 400;
    private const long TicksToServe = 600;
    private const long SleepMaxUs = 40_000_000;

    /// <summary>The time that a silo needs to detect a closed connection whose client sends nothing.</summary>
    private const long HalfOpenUs = 11_000_000;

    /// <summary>
    /// The maximum time that a fault from an earlier round can still have an effect, regardless of the tick length.
    /// </summary>
    private const long MaxFaultEffectUs = 10_000_000;

    private readonly AvailabilityProbe _prober = new(world, random.Fork());

    private EventQueue Events => world.Events;

    private long ElectionTimeoutUs => world.Scenario.Options.ElectionTimeoutUs;

    /// <summary>
    /// Gets a value indicating whether the group can quiesce. It cannot if a member has lost its storage, because that
    /// member never agrees to quiesce.
    /// </summary>
    private bool MayRest => world.Members().All(peer => !peer.IsLost);

    public void Run()
    {
        foreach (SimulatedPeer peer in world.Peers)
            peer.Processes.ForEach(process => process.CloseConnections());
        Events.RunUntil(Events.NowUs + HalfOpenUs);
        for (int round = 0; round < Rounds; round++)
        {
            if (MayRest)
                WaitForQuiescence();
            int kind = round == 0 ? 0 : random.Below(7);
            world.Trace.Add($"quiescence round {round}: {kind}");
            Play(kind);
        }
    }

    private void Play(int kind)
    {
        switch (kind)
        {
            case 0:
                WakeByRequest();
                return;
            case 1 when world.Leader() is { } leader:
                HoldDown(leader);
                return;
            case 2 when world.Leader() is { } leader && world.Invariants.Membership.ConfState.Voters.Count > 2:
                CutOff(leader);
                return;
            case 3:
                HoldDown(random.Pick(world.Members()));
                return;
            case 4 when world.Leader() is { } leader:
                leader.Newest!.Pause(random.Between(1, MaxFaultEffectUs));
                break;
            default:
                Storm();
                break;
        }
        Serve();
    }

    private void WaitForQuiescence()
    {
        Require(
            TicksToRest, () => world.Members().All(peer => peer is { Processes: [{ Machine.IsQuiesced: true }] }),
            "an idle group did not quiesce");
        Events.RunUntil(Events.NowUs + random.Skewed(0, SleepMaxUs));
    }

    /// <summary>Wakes a healthy group with a request, and verifies that the term does not change.</summary>
    private void WakeByRequest()
    {
        Term term = world.Leader()?.Newest?.Machine?.Raft.Term ?? Term.Zero;
        Serve();
        if (MayRest && world.Leader()?.Newest?.Machine?.Raft.Term is { } now && now != term)
            throw new InvariantViolationException("waking costs no election", $"the group quiesced in term {term} and woke up in term {now}");
    }

    /// <summary>Crashes the peer's silo and keeps it down until the other peers have served a request.</summary>
    private void HoldDown(SimulatedPeer peer)
    {
        bool othersServe = OthersServe(peer);
        peer.IsHeldDown = true;
        peer.CrashAll();
        if (othersServe)
            Serve();
        Events.RunUntil(Events.NowUs + random.Skewed(0, SleepMaxUs));
        peer.IsHeldDown = false;
        Serve();
    }

    private void CutOff(SimulatedPeer leader)
    {
        bool othersServe = OthersServe(leader);
        foreach (SimulatedPeer other in world.Peers)
        {
            world.Network.Cut(leader.Place, other.Place, 100_000_000);
            world.Network.Cut(other.Place, leader.Place, 100_000_000);
        }
        long term = leader.Newest!.Machine!.Raft.Term.Value;
        if (othersServe)
        {
            Require(
                TicksToServe, () => world.Leader() is { } now && now.Newest!.Machine!.Raft.Term.Value > term,
                "no new leader was elected after the leader was partitioned");
            Serve();
        }
        world.Network.Heal();
        Serve();
    }

    /// <summary>
    /// Applies the seed's network faults, plus a crash, pause or partition at a random point while the group is
    /// quiescing.
    /// </summary>
    private void Storm()
    {
        world.Network.Faults = world.Scenario.Network with { LossChance = random.Fraction() * 0.2, DuplicationChance = random.Fraction() * 0.2 };
        _prober.Probe();
        Events.RunUntil(Events.NowUs + random.Below(20 * ElectionTimeoutUs));
        SimulatedPeer struck = random.Chance(0.5) && world.Leader() is { } leader ? leader : random.Pick(world.Members());
        switch (random.Below(4))
        {
            case 0:
                struck.CrashAll();
                break;
            case 1:
                struck.Newest?.CrashBetweenEffects();
                break;
            case 2:
                struck.Newest?.Pause(random.Skewed(1, MaxFaultEffectUs));
                break;
            default:
                SimulatedPeer other = random.Pick(world.Members());
                world.Network.Cut(struck.Place, other.Place, random.Skewed(1, MaxFaultEffectUs));
                break;
        }
        Events.RunUntil(Events.NowUs + random.Below(20 * ElectionTimeoutUs));
        _prober.GiveUp();
        world.Network.Heal();
        world.Network.Faults = new NetworkFaultProfile();
    }

    /// <summary>Verifies that a request is served and that the session it creates expires when it is due.</summary>
    private void Serve()
    {
        _prober.Probe();
        Require(TicksToServe, () => _prober.IsServed, "the group did not serve a request after quiescing");
        Require(
            TicksToServe, () => world.Leader()?.Newest?.Machine?.State is { SessionCount: 0 }, "a session did not expire in a group that can quiesce");
    }

    private void Require(long ticks, Func<bool> condition, string message)
    {
        if (!Events.RunUntil(Events.NowUs + (ticks * world.Scenario.Options.TickUs) + MaxFaultEffectUs, condition))
            throw new InvariantViolationException("liveness", $"{message}: {SimulationRun.Describe(world)}");
    }

    private bool OthersServe(SimulatedPeer without)
    {
        IReadOnlyList<PeerId> voters = world.Invariants.Membership.ConfState.Voters;
        return voters.Count(id => id != without.Id && world.PeerOf(id) is { IsLost: false, Newest: not null }) * 2 > voters.Count;
    }
}
