using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Faults;

namespace Coordinator.Simulation.Running;

/// <summary>
/// What follows in a cluster that is healed and at rest: hardly anything is written while its leaders change, so log time is
/// only what they tell each other (rule 10). What nobody renews must end all the same, and nothing too early.
/// </summary>
internal sealed class QuietRounds(World world, Prng random)
{
    private const int MovesPerTtl = 5;

    /// <summary>By a follower that is to need a snapshot.</summary>
    private const int EntriesMissed = 100;

    /// <summary>By a database that goes back in time.</summary>
    private const int EntriesForgotten = 10;

    private readonly Prober _prober = new(world, random.Fork());

    private EventQueue Events => world.Events;

    private long ElectionTimeoutUs => world.Scenario.Options.ElectionTimeoutUs;

    /// <summary>Long enough that what is lost with each leader shows.</summary>
    private long TtlUs => 20 * ElectionTimeoutUs;

    public void Run()
    {
        int kind = random.Below(4);
        // Without it a crash costs more than an election.
        bool isWhole = Voters().Count >= 3 && !Voters().Exists(peer => peer.IsLost);
        world.Trace.Add($"quiet round {kind}");
        if (kind == 0)
            Abandon(crashes: false);
        else if (kind == 1 && isWhole)
            Abandon(crashes: true);
        else if (kind == 2 && isWhole)
            MissReading();
        if (isWhole && world.Scenario.Options.SnapshotEntries < EntriesMissed && random.Chance(0.4))
            LoseSnapshot();
        if (isWhole && random.Chance(0.6))
            GoBackInTime();
    }

    /// <summary>A session that nobody keeps alive, while leadership goes from one to the next, faster than it could end.</summary>
    private void Abandon(bool crashes)
    {
        Serve(TtlUs);
        long endUs = Events.NowUs + TtlUs;
        while (!Events.RunUntil(Events.NowUs + (TtlUs / MovesPerTtl), IsNothingDue))
        {
            // What log time may lose with each leader: little if it is asked to go, an election if it dies.
            endUs += crashes ? 3 * ElectionTimeoutUs : ElectionTimeoutUs / 10;
            if (Events.NowUs > endUs)
                throw new InvariantViolation("what is due ends", $"a session of {TtlUs} µs lives on: {SimulationRun.Describe(world)}");
            if (crashes)
                world.Leader()?.CrashAll();
            else
                HandOverTo(random.Pick(Voters().FindAll(peer => !peer.IsLost)));
        }
    }

    /// <summary>
    /// One voter is cut off with the last reading of a leader's clock; the others are all restarted, and go on from the last
    /// stamp in the log. Then that voter leads.
    /// </summary>
    private void MissReading()
    {
        Serve(TtlUs);
        Events.RunUntil(Events.NowUs + random.Between(TtlUs / 4, TtlUs / 2));
        if (world.Leader() is not { } leader || Voters().Find(peer => peer != leader) is not { } last)
            return;
        CutOff(last);
        foreach (SimulatedPeer peer in world.Members().Where(peer => peer != last))
            peer.CrashAll();
        _prober.Ask(TtlUs);
        Events.RunUntil(Events.NowUs + (10 * ElectionTimeoutUs), () => _prober.IsServed);
        world.Network.Mend();
        Await(() => _prober.IsServed, "nobody serves after a restart of most");
        // It may have yet to hear what it has missed, and then isn't handed anything.
        for (int tries = 0; world.Leader() != last && tries < 20; tries++)
        {
            HandOverTo(last);
            Events.RunUntil(Events.NowUs + ElectionTimeoutUs, () => world.Leader() == last);
        }
        Serve(TtlUs);
        Await(IsNothingDue, "a session does not end");
    }

    /// <summary>
    /// A follower has missed more than the log still holds, and the snapshot that it is sent is lost. Only the leader can know, and
    /// nothing else happens that would make it try again.
    /// </summary>
    private void LoseSnapshot()
    {
        if (world.Leader() is not { } leader || Voters().Find(peer => peer != leader) is not { } last)
            return;
        CutOff(last);
        for (int entry = 0; entry < EntriesMissed; entry++)
            Serve(TtlUs);
        world.Network.Mend();
        world.SnapshotSent = (from, to) => world.Network.Cut(from.Owner.Place, to.Place, 100_000);
        Await(() => HasCaughtUp(last), "a follower whose snapshot was lost is sent no other");
        world.SnapshotSent = null;
        Await(IsNothingDue, "a session does not end");
    }

    /// <summary>A database is put back to before what the group has done since, which its peer's file, or the others, have seen.</summary>
    private void GoBackInTime()
    {
        world.Databases.ForEach(database => database.TakeBackup());
        for (int entry = 0; entry < EntriesForgotten; entry++)
            Serve(TtlUs);
        Events.RunUntil(Events.NowUs + (2 * world.Scenario.Options.WitnessIntervalUs));
        if (!new InjectedFault(world, random.Fork()).TryHappen(FaultKind.DatabaseBackInTime))
            return;
        Events.RunUntil(Events.NowUs + random.Below(10 * ElectionTimeoutUs));
        world.Network.Mend();
        Await(() => world.Peers.TrueForAll(peer => peer is not { IsOld: true, IsFound: false }), "nobody finds a database that went back in time");
        Serve(TtlUs);
        Await(IsNothingDue, "a session does not end");
    }

    private bool HasCaughtUp(SimulatedPeer follower) =>
        follower.Newest?.Machine?.State.AppliedIndex >= world.Invariants.Log.LastIndex - 1;

    private void CutOff(SimulatedPeer peer)
    {
        foreach (SimulatedPeer other in world.Peers)
        {
            world.Network.Cut(peer.Place, other.Place, 100_000_000);
            world.Network.Cut(other.Place, peer.Place, 100_000_000);
        }
    }

    private void HandOverTo(SimulatedPeer next) =>
        world.Leader()?.Newest?.Post(machine => machine.TransferLeadership(next.Id));

    private void Serve(long ttlUs)
    {
        _prober.Ask(ttlUs);
        Await(() => _prober.IsServed, "nobody serves a quiet group");
    }

    /// <summary>Says a leader that has applied all that was committed before it.</summary>
    private bool IsNothingDue() => world.Peers.Exists(peer => peer.Newest is
    {
        IsLeader: true, Machine: { Raft.CommittedInCurrentTerm: true, State.NextDueUs: long.MaxValue },
    });

    private void Await(Func<bool> condition, string message)
    {
        if (!Events.RunUntil(Events.NowUs + (60 * ElectionTimeoutUs) + 20_000_000, condition))
            throw new InvariantViolation("liveness", $"{message}: {SimulationRun.Describe(world)}");
    }

    private List<SimulatedPeer> Voters() => [.. world.Invariants.Membership.ConfState.Voters.Select(id => world.PeerOf(id)!)];
}
