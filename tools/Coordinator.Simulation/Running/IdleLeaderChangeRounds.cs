using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Faults;

namespace Coordinator.Simulation.Running;

/// <summary>Tests leader changes on a healed, idle cluster.</summary>
/// <remarks>
/// Almost nothing is written in these rounds, so log time advances only through the clock readings that the peers
/// exchange (safety rule 10). Anything that is not renewed must still expire, and nothing may expire early.
/// </remarks>
internal sealed class IdleLeaderChangeRounds(SimulatedWorld world, Prng random)
{
    private const int MovesPerTtl = 5;

    /// <summary>The number of entries that a follower must miss so that it needs a snapshot to catch up.</summary>
    private const int EntriesMissed = 100;

    /// <summary>The number of entries that a rolled-back database loses.</summary>
    private const int EntriesForgotten = 10;

    private readonly AvailabilityProbe _prober = new(world, random.Fork());

    private EventQueue Events => world.Events;

    private long ElectionTimeoutUs => world.Scenario.Options.ElectionTimeoutUs;

    /// <summary>
    /// Gets the TTL of the test sessions. The TTL spans several leader changes. If each leader change lost log time,
    /// the sessions would therefore expire noticeably late.
    /// </summary>
    private long TtlUs => 20 * ElectionTimeoutUs;

    public void Run()
    {
        if (world.Scenario.HidesRollback)
        {
            HideRollback();
            return;
        }
        int kind = random.Below(4);
        // With fewer than three voters, or with a lost voter, a crash costs more than one election.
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

    /// <summary>
    /// Creates a session that is never kept alive, and verifies that it expires even though the leader changes several
    /// times within one TTL.
    /// </summary>
    private void Abandon(bool crashes)
    {
        Serve(TtlUs);
        long endUs = Events.NowUs + TtlUs;
        while (!Events.RunUntil(Events.NowUs + (TtlUs / MovesPerTtl), IsNothingDue))
        {
            // Extend the deadline by the log time that a leader change can lose. A transfer loses only a little time,
            // and a crash loses the duration of an election.
            endUs += crashes ? 3 * ElectionTimeoutUs : ElectionTimeoutUs / 10;
            if (Events.NowUs > endUs)
            {
                throw new InvariantViolationException(
                    "overdue sessions expire", $"a session with a TTL of {TtlUs} µs did not expire: {SimulationRun.Describe(world)}");
            }
            if (crashes)
                world.Leader()?.CrashAll();
            else
                HandOverTo(random.Pick(Voters().FindAll(peer => !peer.IsLost)));
        }
    }

    /// <summary>
    /// Tests that a new leader discards its reading of an earlier leader's clock if an intermediate leader never saw
    /// that reading.
    /// </summary>
    /// <remarks>
    /// The method partitions a voter that has the latest reading of the leader's clock. It then restarts all other
    /// members, which resume from the last timestamp in the log. Finally, the method makes the partitioned voter the
    /// leader.
    /// </remarks>
    private void MissReading()
    {
        Serve(TtlUs);
        Events.RunUntil(Events.NowUs + random.Between(TtlUs / 4, TtlUs / 2));
        if (world.Leader() is not { } leader || Voters().Find(peer => peer != leader) is not { } last)
            return;
        CutOff(last);
        foreach (SimulatedPeer peer in world.Members().Where(peer => peer != last))
            peer.CrashAll();
        _prober.Probe(TtlUs);
        Events.RunUntil(Events.NowUs + (10 * ElectionTimeoutUs), () => _prober.IsServed);
        world.Network.Heal();
        Await(() => _prober.IsServed, "no request was served after a majority restarted");
        // Retry, because leadership is not transferred to a voter that has not caught up yet.
        for (int tries = 0; world.Leader() != last && tries < 20; tries++)
        {
            HandOverTo(last);
            Events.RunUntil(Events.NowUs + ElectionTimeoutUs, () => world.Leader() == last);
        }
        Serve(TtlUs);
        Await(IsNothingDue, "a session did not expire");
    }

    /// <summary>
    /// Makes a follower miss more entries than the log retains, and then drops the snapshot that is sent to it.
    /// </summary>
    /// <remarks>Only the leader can detect the loss, and no other activity triggers a retry.</remarks>
    private void LoseSnapshot()
    {
        if (world.Leader() is not { } leader || Voters().Find(peer => peer != leader) is not { } last)
            return;
        CutOff(last);
        for (int entry = 0; entry < EntriesMissed; entry++)
            Serve(TtlUs);
        world.Network.Heal();
        world.SnapshotSent = (from, to) => world.Network.Cut(from.Owner.Place, to.Place, 100_000);
        Await(() => HasCaughtUp(last), "the leader did not resend a lost snapshot");
        world.SnapshotSent = null;
        Await(IsNothingDue, "a session did not expire");
    }

    /// <summary>
    /// Rolls a database back past writes that the peer's durability marker or the other peers have recorded.
    /// </summary>
    private void GoBackInTime()
    {
        world.Databases.ForEach(database => database.TakeBackup());
        for (int entry = 0; entry < EntriesForgotten; entry++)
            Serve(TtlUs);
        Events.RunUntil(Events.NowUs + (2 * world.Scenario.Options.WitnessIntervalUs));
        if (!new SingleFaultInjector(world, random.Fork()).TryInject(FaultKind.DatabaseBackInTime))
            return;
        Events.RunUntil(Events.NowUs + random.Below(10 * ElectionTimeoutUs));
        world.Network.Heal();
        Await(() => world.Peers.TrueForAll(peer => peer is not { IsOld: true, IsFound: false }), "a rolled-back database was not detected");
        Serve(TtlUs);
        Await(IsNothingDue, "a session did not expire");
    }

    /// <summary>
    /// Rolls a follower back to when it was added, to before a restart that only its durability marker has recorded, or
    /// to before writes that only the leader has seen.
    /// </summary>
    private void HideRollback()
    {
        Serve(TtlUs);
        Await(IsNothingDue, "a session did not expire");
        List<SimulatedPeer> followers = Voters().FindAll(peer => peer != world.Leader());
        if (followers.Count == 0)
            return;
        // In these seeds, only a database of an added peer can already have a backup.
        SimulatedPeer follower = random.Pick(followers);
        if (!follower.Database.HasBackup)
        {
            Events.RunUntil(Events.NowUs + ElectionTimeoutUs);
            follower.Database.TakeBackup();
            long epoch = follower.Database.Find(follower.Key)!.Epoch;
            if (random.Chance(0.5))
            {
                follower.CrashAll();
                Await(() => follower.File?.Mark.Epoch > epoch, "a restarted peer did not write its durability marker");
            }
            else
            {
                Serve(TtlUs);
                Events.RunUntil(Events.NowUs + (2 * world.Scenario.Options.WitnessIntervalUs));
            }
        }
        if (!new SingleFaultInjector(world, random.Fork()).TryRollBackDatabase(follower.Database))
            return;
        Events.RunUntil(Events.NowUs + (10 * ElectionTimeoutUs));
        world.Network.Heal();
        Serve(TtlUs);
        Await(() => follower.IsFound, "a rolled-back database was not detected");
        Await(IsNothingDue, "a session did not expire");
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
        _prober.Probe(ttlUs);
        Await(() => _prober.IsServed, "an idle group did not serve a request");
    }

    /// <summary>
    /// Determines whether no expiration is pending, according to a leader that has applied all entries committed before
    /// its term.
    /// </summary>
    private bool IsNothingDue() => world.Peers.Exists(peer => peer.Newest is
    {
        IsLeader: true, Machine: { Raft.CommittedInCurrentTerm: true, State.NextDueUs: long.MaxValue },
    });

    private void Await(Func<bool> condition, string message)
    {
        if (!Events.RunUntil(Events.NowUs + (60 * ElectionTimeoutUs) + 20_000_000, condition))
            throw new InvariantViolationException("liveness", $"{message}: {SimulationRun.Describe(world)}");
    }

    private List<SimulatedPeer> Voters() => [.. world.Invariants.Membership.ConfState.Voters.Select(id => world.PeerOf(id)!)];
}
