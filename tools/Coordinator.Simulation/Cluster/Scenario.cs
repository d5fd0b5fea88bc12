using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Faults;
using Coordinator.Simulation.Network;
using Coordinator.Simulation.Partitions;
using Coordinator.Simulation.Rollouts;

namespace Coordinator.Simulation.Cluster;

/// <summary>
/// The parameters that a seed selects for its run: the cluster's shape, its options and the kinds of faults.
/// </summary>
internal sealed record Scenario
{
    /// <summary>
    /// The lowest seed for which lease renewals can be batched into shared log entries. Batching applies to
    /// even-numbered seeds from this value up to the first seed that simulates settings rollouts. The seeds that expose
    /// the deliberately planted bugs are lower than this value and are therefore unaffected.
    /// </summary>
    public const ulong SharedRenewalsFrom = 1_000_000;

    /// <summary>
    /// The lowest seed that ends with a database rollback for which little evidence remains (safety rule 4). The range
    /// ends at <see cref="ArchiveFrom"/>.
    /// </summary>
    public const ulong HiddenRollbacksFrom = 380_000_000;

    /// <summary>The lowest seed whose group archives old settings. The range ends at the next constant.</summary>
    public const ulong ArchiveFrom = 400_000_000;

    /// <summary>
    /// The lowest seed for which clients request ordered releases (safety rule 32). The range ends at the first seed
    /// that simulates settings rollouts.
    /// </summary>
    public const ulong OrderedReleasesFrom = 500_000_000;

    public required ulong Seed { get; init; }

    public required int Peers { get; init; }

    /// <summary>The maximum number of peers, including those that join later.</summary>
    public int MaxPeers => Peers + 6;

    public required int Clients { get; init; }

    /// <summary>Whether all peers share one database instead of having one each.</summary>
    public required bool SharesDatabase { get; init; }

    public required ReplicaOptions Options { get; init; }

    /// <summary>
    /// The limits of the replicated state. They are small, so that compaction occurs and limits are reached.
    /// </summary>
    public required StateSettings State { get; init; }

    /// <summary>The limits of the archive, or <see langword="null"/> if the group has only its watch buffer.</summary>
    public ArchiveLimits? Archive { get; init; }

    public required NetworkFaultProfile Network { get; init; }

    /// <summary>The maximum deviation of a clock's rate from 1.</summary>
    public required double MaxDrift { get; init; }

    public required long SafetyUs { get; init; }

    /// <summary>The average time between two faults.</summary>
    public required long FaultIntervalUs { get; init; }

    /// <summary>
    /// The kinds of faults in this run. Each run uses only a subset, because one kind of fault can mask a bug.
    /// </summary>
    public required IReadOnlyList<FaultKind> Faults { get; init; }

    /// <summary>The average delay between two operations of a client.</summary>
    public required long ClientPauseUs { get; init; }

    public required int Names { get; init; }

    /// <summary>The initial log index and revision.</summary>
    public required long BaseIndex { get; init; }

    /// <summary>
    /// The group's initial feature level, which is also the highest level that the initial processes support.
    /// </summary>
    public required int FirstLevel { get; init; }

    /// <summary>Whether library clients cache locks after releasing them.</summary>
    public required bool KeepsLocks { get; init; }

    /// <summary>
    /// The number of slots in a session's request table that a <c>DirectReplicaClient</c> keeps free for release
    /// requests.
    /// </summary>
    public required int WindowReserve { get; init; }

    /// <summary>
    /// The number of guest identities, whose permissions change during the run. If the number is 0, there is no access
    /// policy and no authentication.
    /// </summary>
    public required int Guests { get; init; }

    /// <summary>The identity of all clients in a scenario without guests, or null if they have none.</summary>
    public Identity? ClientIdentity { get; init; }

    /// <summary>Whether applications also acquire short leases, renew each once and let it expire.</summary>
    public required bool LetsLeasesRunOut { get; init; }

    /// <summary>Whether a client reads a key immediately after its write is confirmed.</summary>
    public required bool ReadsBack { get; init; }

    /// <summary>Whether applications acquire a reentrant lock hundreds of times while they already hold it.</summary>
    public required bool NestsLocks { get; init; }

    /// <summary>Whether application instances with scheduled jobs are deployed and replaced.</summary>
    public required bool HasJobs { get; init; }

    /// <summary>Whether library clients usually wait only until the leader has ordered a release.</summary>
    public bool OrdersReleases => Seed is >= OrderedReleasesFrom and < RolloutWorkload.FirstSeed;

    public bool HidesRollback => Seed is >= HiddenRollbacksFrom and < ArchiveFrom;

    /// <summary>Whether settings are rolled out to application instances.</summary>
    public bool HasReleases => Seed >= RolloutWorkload.FirstSeed && !HasPartitions;

    public bool HasPartitions => Seed >= PartitionWorkload.FirstSeed;

    public static Scenario Draw(ulong seed, Prng random)
    {
        bool isTiny = random.Chance(0.7);
        bool isQuiet = random.Chance(0.1);
        var drawn = new Scenario
        {
            Seed = seed,
            Peers = random.Chance(0.08) ? 1 : random.Chance(0.25) ? 5 : 3,
            Clients = (int)random.Between(2, 6),
            SharesDatabase = random.Chance(0.4),
            Options = DrawOptions(random, isTiny) with
            {
                QuiesceElections = StreamOf(seed, "QuiesceElections") is var rest && rest.Chance(0.6)
                    ? (int)rest.Between(1, 3)
                    : 0,
                SharedRenewalsMin = seed >= SharedRenewalsFrom && seed < RolloutWorkload.FirstSeed && seed % 2 == 0 ? 1 : int.MaxValue,
                // A long delay makes it likely that a leader fails with an unwritten release.
                ReleaseDelayUs = StreamOf(seed, "ReleaseDelayUs").Between(1, 400) * 1_000,
                TailBytes = StreamOf(seed, "TailBytes") is var tail && tail.Chance(0.3)
                    ? tail.Between(0, 2_000)
                    : 64L * 1024 * 1024,
                CompactBytesPerWrite = StreamOf(seed, "CompactBytesPerWrite") is var rows && rows.Chance(0.3)
                    ? rows.Between(0, 2_000)
                    : 16 * 1024 * 1024,
            },
            Network = DrawNetwork(random, isQuiet),
            MaxDrift = random.Chance(0.5) ? 0.004 : 0,
            SafetyUs = random.Between(20, 80) * 1_000_000,
            FaultIntervalUs = random.Between(500, 6_000) * 1_000,
            Faults = isQuiet ? [] : DrawFaults(random.Fork()),
            ClientPauseUs = random.Between(20, 400) * 1_000,
            Names = (int)random.Between(1, 5),
            BaseIndex = random.Chance(0.3) ? random.Between(1, 10) : random.Between(1, 1L << 50),
            FirstLevel = random.Chance(0.3) ? FeatureLevels.First
                : StreamOf(seed, "FirstLevel").Chance(0.2) ? FeatureLevels.ReleasesAlwaysPass : FeatureLevels.Known,
            State = DrawLimits(DrawState(random), StreamOf(seed, "DrawLimits")),
            KeepsLocks = StreamOf(seed, "KeepsLocks").Chance(0.4),
            WindowReserve = StreamOf(seed, "WindowReserve") is var window && window.Chance(0.5) ? (int)window.Between(0, 3) : 16,
            Guests = StreamOf(seed, "Guests") is var guests && guests.Chance(0.35) ? (int)guests.Between(1, 2) : 0,
            LetsLeasesRunOut = StreamOf(seed, "LetsLeasesRunOut").Chance(0.3),
            ReadsBack = StreamOf(seed, "ReadsBack").Chance(0.15),
            NestsLocks = StreamOf(seed, "NestsLocks").Chance(0.25),
            HasJobs = StreamOf(seed, "HasJobs").Chance(0.4),
        };
        if (drawn.HidesRollback)
            return drawn with { Peers = 3, SharesDatabase = false, Faults = [FaultKind.MembershipChange], SafetyUs = 15_000_000 };
        if (seed is >= ArchiveFrom and < OrderedReleasesFrom)
            return ArchiveLimits.AddTo(drawn);
        return drawn.HasPartitions ? PartitionWorkload.Of(drawn) : drawn.HasReleases ? RolloutWorkload.Of(drawn) : drawn;
    }

    /// <summary>
    /// Returns an independent random stream for a named part of the simulation, so that changes to that part do not
    /// affect the random choices of the other parts.
    /// </summary>
    /// <param name="part">
    /// The name that seeds the stream. Pass a literal, so that renaming a type or member does not change the runs.
    /// </param>
    public Prng StreamOf(string part) => StreamOf(Seed, part);

    private static Prng StreamOf(ulong seed, string part)
    {
        ulong stream = seed;
        foreach (char letter in part)
            stream = (stream * 31) + letter;
        return new Prng(stream);
    }

    private static StateSettings DrawState(Prng random) => new()
    {
        HistoryRevisions = random.Chance(0.5) ? (int)random.Between(1, 100) : StateSettings.Default.HistoryRevisions,
        HistoryAgeUs = random.Chance(0.3) ? random.Between(500, 20_000) * 1_000 : StateSettings.Default.HistoryAgeUs,
        HistoryBytes = random.Chance(0.3) ? random.Between(200, 20_000) : StateSettings.Default.HistoryBytes,
        KeysPerRevision = random.Chance(0.3) ? (int)random.Between(1, 3) : StateSettings.Default.KeysPerRevision,
        KeysPerSession = random.Chance(0.3) ? (int)random.Between(1, 3) : StateSettings.Default.KeysPerSession,
    };

    /// <summary>
    /// Generates limits that a few clients can reach. Each run lowers only some of them, so that one limit does not
    /// mask another.
    /// </summary>
    private static StateSettings DrawLimits(StateSettings settings, Prng random)
    {
        return settings with
        {
            WaitersPerResource = Draw(settings.WaitersPerResource, 1, 3),
            HoldingsPerSession = Draw(settings.HoldingsPerSession, 2, 6),
            OpenRequestsPerSession = Draw(settings.OpenRequestsPerSession, 3, 20),
            SessionsMax = Draw(settings.SessionsMax, 1, 5),
            LeasesMax = Draw(settings.LeasesMax, 1, 2),
            ReentriesPerHolding = Draw(settings.ReentriesPerHolding, 1, 2),
            ForcedReleasesKept = Draw(settings.ForcedReleasesKept, 1, 3),
        };

        int Draw(int usual, long least, long most) => random.Chance(0.2) ? (int)random.Between(least, most) : usual;
    }

    private static ReplicaOptions DrawOptions(Prng random, bool isTiny) => new()
    {
        TickUs = random.Pick(TickChoices),
        ElectionTicks = 10,
        HeartbeatTicks = random.Chance(0.7) ? 1 : 2,
        SnapshotEntries = isTiny ? random.Between(3, 60) : 100_000,
        TailEntries = isTiny ? random.Between(0, 20) : 1_000,
        CompactRowsPerWrite = random.Between(1, 40),
        LazyCommitUs = random.Between(50, 1_500) * 1_000,
        StorageBudgetElections = random.Chance(0.8) ? (int)random.Between(2, 4) : 0,
        WitnessIntervalUs = random.Between(20, 2_000) * 1_000,
        KeepAliveGatherUs = random.Between(1, 50) * 1_000,
        InflightMessagesMax = random.Chance(0.3) ? (int)random.Between(1, 4) : 256,
        MessageBytesMax = random.Chance(0.1) ? 0 : random.Chance(0.3) ? random.Between(64, 2_000) : 1024 * 1024,
        UncommittedBytesMax = random.Chance(0.2) ? random.Between(300, 3_000) : 64L * 1024 * 1024,
        CommandTimeoutUs = random.Between(1_000, 8_000) * 1_000,
        SnapshotTimeoutUs = random.Between(500, 6_000) * 1_000,
        QueryTimeoutUs = random.Between(1_000, 5_000) * 1_000,
        // Keep each batch of watch events small, and send progress notifications before a simulated watcher times out.
        WatchPageBytes = 400,
        WatchProgressUs = 1_000_000,
        CheckEntries = random.Between(20, 200),
        CheckIntervalUs = random.Between(50, 1_000) * 1_000,
    };

    private static readonly long[] TickChoices = [20_000, 50_000, 100_000];

    private static NetworkFaultProfile DrawNetwork(Prng random, bool isQuiet)
    {
        if (isQuiet)
            return new NetworkFaultProfile();
        long delayMinUs = random.Between(50, 2_000);
        return new NetworkFaultProfile
        {
            LossChance = random.Chance(0.5) ? random.Fraction() * 0.03 : 0,
            DuplicationChance = random.Chance(0.5) ? random.Fraction() * 0.05 : 0,
            StragglerChance = random.Chance(0.5) ? random.Fraction() * 0.05 : 0,
            StragglerMaxUs = random.Between(50, 5_000) * 1_000,
            DelayMinUs = delayMinUs,
            DelayMaxUs = delayMinUs + random.Skewed(100, 40_000),
        };
    }

    private static FaultKind[] DrawFaults(Prng random)
    {
        double share = 0.2 + (0.7 * random.Fraction());
        return [.. Enum.GetValues<FaultKind>().Except(FaultPlanGenerator.LateBytes).Where(_ => random.Chance(share))];
    }
}
