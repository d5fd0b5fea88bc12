using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Faults;
using Coordinator.Simulation.Instances;
using Coordinator.Simulation.Invariants;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Work;

/// <summary>
/// Checks safety rule 13 by the work that callers perform. The cluster fails, the holders fail and a third party
/// intervenes, each on a random schedule of its own.
/// </summary>
internal sealed class WorkSimulation
{
    public const ulong FirstSeed = 8_000_000_000;

    private const long Second = 1_000_000;
    private const long FaultsUs = 150 * Second;
    private const long MaxFailureUs = 30 * Second;
    private const long MaxRestartUs = 3 * Second;
    private const int Holders = 4;

    /// <summary>The time without a failure after which a holder must know that the log has ended its grant.</summary>
    private const long MaxNotificationUs = 8 * Second;

    private readonly SimulatedWorld _world;
    private readonly Prng _random;
    private readonly OverlapEvidence _evidence;
    private readonly List<WorkingHolder> _holders = [];
    private readonly Workers _workers;
    private long _clusterFailsUntilUs;

    public WorkSimulation(ulong seed, PlantedBug bug, EventQueue events, Trace trace)
    {
        _random = new Prng(seed);
        _world = SimulatedWorldBuilder.Build(CreateScenario(seed, _random), bug, _random, events, trace);
        _world.Clients.Clear();
        _evidence = new OverlapEvidence(_world);
        trace.Add($"seed {seed}: {_world.Scenario.Peers} peers, feature level {_world.Scenario.FirstLevel}");
        new FaultInjector(_world, [], _random.Fork()).Start();
        _workers = new Workers(_world, _evidence, CreateJob(), _random.Fork());
    }

    private enum ClusterFailure
    {
        DatabaseOutage,
        DatabaseStall,
        LeaderCrash,
        LeaderPause,
    }

    private long NowUs => _world.Events.NowUs;

    public SimulatedWorld Run()
    {
        bool hasHangingWork = _random.Chance(0.2);
        _workers.HangChance = hasHangingWork ? 0.4 : 0;
        for (int number = 0; number < Holders; number++)
            StartHolder(number);

        // Each seed omits some sources of faults, because one source can mask a bug that another would expose.
        // Only hanging work outlasts the grace period of a recovery.
        double recoveryChance = hasHangingWork ? 0.2 : 0.03;
        if (_random.Chance(0.8))
            Repeat(() => _random.Chance(recoveryChance) ? Recover() : FailCluster(), WorkingHolder.TtlUs, 40 * Second);
        if (_random.Chance(0.5))
            Repeat(FailHolder, Second, 40 * Second);
        if (_random.Chance(0.5))
            Repeat(Intervene, Second, 10 * Second);
        if (_random.Chance(0.25))
            Repeat(ChangeAccess, Second, 30 * Second);
        CheckNotifications();

        _world.Events.RunUntil(FaultsUs + MaxFailureUs);
        _workers.HangChance = 0;
        if (hasHangingWork)
            _world.Events.RunUntil(NowUs + OverlapEvidence.MaxWindDownUs);
        RequireReleases();
        return _world;
    }

    private static Scenario CreateScenario(ulong seed, Prng random)
    {
        Scenario single = InstanceSimulation.CreateScenario(seed, random) with
        {
            Clients = Holders,
            ClientIdentity = new Identity { Name = "holder" },
            MaxDrift = 0,
            FirstLevel = random.Chance(0.3) ? FeatureLevels.KnownBefore : FeatureLevels.Known,
        };
        return random.Chance(0.4) ? single : single with { Peers = 3, Options = new ReplicaOptions { TickUs = single.Options.TickUs } };
    }

    private long CreateJob()
    {
        _world.Events.RunUntil(5 * Second);
        long version = 0;
        Command put = new() { PutJob = new PutJob { Name = WorkRequestGenerator.Job, Schedule = "always", Once = true, AsOfUnixMs = _world.UnixMs } };
        WorkingHolder creator = new(_world, 0, _random.Fork());
        creator.Process.Start(async () => version = (await creator.WriteAsync(put)).Token);
        Require(_world.Events.RunUntil(NowUs + MaxFailureUs, () => version != 0), "liveness", "the job was not created");
        creator.Fail(PermittedOverlap.HolderDead, 0);
        return version;
    }

    private void StartHolder(int number)
    {
        _holders.Add(new WorkingHolder(_world, number, _random.Fork()));
        _workers.Start(_holders[^1]);
    }

    /// <param name="inject">Injects a fault, and returns the time before which the next pause does not start.</param>
    private void Repeat(Func<long> inject, long minPauseUs, long maxPauseUs) => _world.Events.After(_random.Between(minPauseUs, maxPauseUs), () =>
    {
        if (NowUs < FaultsUs)
            _world.Events.After(inject(), () => Repeat(inject, minPauseUs, maxPauseUs));
    });

    private long FailCluster()
    {
        ClusterFailure failure = _random.Pick(Enum.GetValues<ClusterFailure>());
        long durationUs = _random.Between(Second, MaxFailureUs);
        _clusterFailsUntilUs = NowUs + durationUs;
        _world.Trace.Add($"fault: {failure} for {durationUs / 1_000} ms");
        SimulatedPeer leader = _world.Leader() ?? _world.Peers[0];
        switch (failure)
        {
            case ClusterFailure.DatabaseOutage:
                foreach (SimulatedDatabase database in _world.Databases)
                {
                    database.Stop();
                    _world.Events.After(durationUs, database.Start);
                }
                break;
            case ClusterFailure.DatabaseStall:
                _world.Databases.ForEach(database => database.Stall(durationUs));
                break;
            case ClusterFailure.LeaderCrash:
                leader.IsHeldDown = true;
                leader.CrashAll();
                _world.Events.After(durationUs, () => leader.IsHeldDown = false);
                break;
            case ClusterFailure.LeaderPause:
                leader.Newest?.Pause(durationUs);
                break;
        }

        return durationUs;
    }

    private long Recover()
    {
        _world.Trace.Add($"fault: the group recovers");
        GroupRecovery.Run(_world, _random.Fork());
        _evidence.OnRecovered();
        _clusterFailsUntilUs = NowUs + MaxRestartUs;
        return MaxRestartUs;
    }

    private long FailHolder()
    {
        WorkingHolder holder = _random.Pick(_holders);
        PermittedOverlap failure = _random.Pick([PermittedOverlap.HolderDead, PermittedOverlap.HolderPaused, PermittedOverlap.HolderCutOff]);
        long durationUs = _random.Between(Second, MaxFailureUs);
        _world.Trace.Add($"fault: {failure} at {holder} for {durationUs / 1_000} ms");
        holder.Fail(failure, durationUs);
        if (failure == PermittedOverlap.HolderDead)
        {
            _holders.Remove(holder);
            StartHolder(holder.Number);
            // The replacement has the same network.
            _holders[^1].Failures.AddRange(holder.Failures.Where(earlier => earlier.Kind == PermittedOverlap.HolderCutOff));
        }

        return 0;
    }

    private long Intervene()
    {
        new ThirdParty(_world, _random.Fork()).Intervene();
        return 0;
    }

    private long ChangeAccess()
    {
        new ThirdParty(_world, _random.Fork()).ChangeAccess();
        return 0;
    }

    /// <summary>Checks that no exception lets work continue without a canceled <c>LostToken</c>.</summary>
    private void CheckNotifications()
    {
        foreach (SimulatedHandle handle in _holders.SelectMany(holder => holder.Handles).Where(handle => handle is { LostAtUs: null, IsUnrenewedLease: false }))
        {
            if (handle.Request.Names.Select(name => _evidence.EndedAtUs(handle.IdOf(name))).Min() is not { } endedAtUs)
                continue;

            long reachableFromUs = handle.Holder.Failures.Select(failure => failure.ToUs).Append(_clusterFailsUntilUs).Append(endedAtUs).Max();
            Require(
                NowUs < reachableFromUs + MaxNotificationUs,
                "working holders are notified",
                $"{handle.Holder} still relies on {handle}, which ended at {endedAtUs / 1_000} ms");
        }

        _world.Events.After(Second / 2, CheckNotifications);
    }

    /// <summary>Lets all work end, and checks that only kept locks and current sessions remain.</summary>
    private void RequireReleases()
    {
        const string Invariant = "grants end after their work";
        _workers.IsStopping = true;
        _world.Events.RunUntil(NowUs + (4 * Workers.MaxWorkUs));

        LockReferenceModel ledger = _world.Invariants.Ledger;
        AcquireRequestModel? left = ledger.Held.Where(held => !held.IsCacheable).Concat(ledger.Waiting).FirstOrDefault();
        Require(left is null, Invariant, $"{left} remains after all work has stopped");
        Require(ledger.Sessions <= Holders, Invariant, $"{Holders} idle holders have {ledger.Sessions} sessions");
    }

    private static void Require(bool condition, string invariant, string message)
    {
        if (!condition)
            throw new InvariantViolationException(invariant, message);
    }
}
