using Coordinator.Benchmarks.Etcd;
using Coordinator.Benchmarks.Rivals;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Gives each system of a comparison its turn, in which new servers start, run all rows and stop.</summary>
/// <remarks>
/// Invariant: only one system exists at a time, including its clients. Pausing the other systems would not be enough,
/// because they would resume with expired sessions and an election, and recover during their own measurement.
/// </remarks>
/// <param name="record">Receives the name of a system, a row, and the measurement to run.</param>
internal sealed class ComparedSystems(
    CompareOptions options, ProgressBar progress, Func<string, BenchmarkCase, Func<Task<BenchmarkTargetResult>>, Task> record, CancellationToken stopped)
{
    private static readonly TimeSpan ColdPeriod = TimeSpan.FromSeconds(10);
    private static readonly BenchmarkCase ColdLocks = BenchmarkCase.Cold with { Name = "lock" };

    // The first row uses every client, so that all of them find the leader, as long-lived busy clients do.
    public static readonly IReadOnlyList<BenchmarkCase> WarmUpRows =
    [
        new("lock", 100) { Connections = BenchmarkCase.MaxConnections }, new("put-100", 100) { Connections = BenchmarkCase.MaxConnections },
        new("get-linearizable", 100), new("lease-renew", 100), BenchmarkCase.All.Single(row => row.Name == "watch-fanout"),
        BenchmarkCase.All.Single(row => row.Name == "lock-contended"), new("lock", 1), new("put-100", 1),
    ];

    private bool _hasRunEtcd;

    private bool MeasuresCold => options.Rows.Contains(BenchmarkCase.Cold);

    private IEnumerable<BenchmarkCase> WarmRows => options.Rows.Where(row => !row.Baseline && row != BenchmarkCase.Cold);

    /// <summary>Returns the names of the systems that have a turn. etcd's turn includes its Go client.</summary>
    public static IReadOnlyList<string> NamesOf(CompareOptions options) =>
    [
        .. options.Hosts,
        ComparisonRounds.Etcd,
        .. options.Rivals.Where(rival => rival != ComparedSystemNames.EtcdGo),
    ];

    /// <summary>Warms the client on spare servers, so that no cold measurement includes its JIT compilation.</summary>
    public static async Task WarmUpClientAsync(CancellationToken stopped)
    {
        await using SiloCluster spare = await SiloCluster.StartAsync(isOrleans: false, stopped);
        await WorkloadRunner.WarmUpAsync(new CoordinatorBenchmarkTarget(spare, "spare"), ColdLocks, 2 * ColdPeriod, stopped);
    }

    public static Task<BenchmarkTargetResult> MeasureColdLocksAsync(IBenchmarkTarget system, CancellationToken stopped) =>
        WorkloadRunner.RunAsync(system, ColdLocks, TimeSpan.Zero, ColdPeriod, stopped);

    public Task RunTurnAsync(string name)
    {
        progress.Begin($"starting {name}");
        return name switch
        {
            ComparisonRounds.Etcd => RunEtcdAsync(),
            ComparedSystemNames.ZooKeeper => RunZooKeeperAsync(),
            _ => RunCoordinatorAsync(host: name),
        };
    }

    private async Task RunCoordinatorAsync(string host)
    {
        await using MeasuredServers servers = await MeasuredServers.StartAsync(host, build: null, stopped);
        await MeasureColdAsync(servers.Target);
        await WarmUpAsync(servers.Target, options.WarmUp);
        foreach (BenchmarkCase row in WarmRows)
            await MeasureAsync(servers.Target, row);
    }

    private async Task RunEtcdAsync()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(options.Etcd ?? EtcdCluster.Program, stopped);
        await using ComparedSystem? goClient =
            options.Rivals.Contains(ComparedSystemNames.EtcdGo) ? await ComparedSystem.StartAsync(new EtcdGoClientSystem(cluster), stopped) : null;
        EtcdBenchmarkTarget etcd = new(cluster);

        // etcd is precompiled. Only the gRPC client in this process needs a warm-up, and only once.
        if (!_hasRunEtcd)
        {
            progress.Clear();
            Console.WriteLine($"etcd {await cluster.ReadVersionAsync(stopped)}");
            await WarmUpAsync(etcd, options.WarmUp / 3);
            _hasRunEtcd = true;
        }

        await MeasureColdAsync(etcd);
        await MeasureColdAsync(goClient);
        foreach (BenchmarkCase row in WarmRows)
        {
            await MeasureAsync(etcd, row);
            await MeasureAsync(goClient, row);
        }
    }

    private async Task RunZooKeeperAsync()
    {
        await using ComparedSystem zooKeeper = await ComparedSystem.StartAsync(new ZooKeeperSystem(), stopped);
        await MeasureColdAsync(zooKeeper);

        progress.Begin($"warming up {zooKeeper.Name}");
        BenchmarkCase[] warmUpRows = [.. WarmUpRows.Where(zooKeeper.Supports)];
        foreach (BenchmarkCase row in warmUpRows)
            await zooKeeper.MeasureAsync(row, options.WarmUp / warmUpRows.Length, stopped);

        foreach (BenchmarkCase row in WarmRows)
            await MeasureAsync(zooKeeper, row);
    }

    private async Task WarmUpAsync(IBenchmarkTarget system, TimeSpan duration)
    {
        progress.Begin($"warming up {system.Name}");
        foreach (BenchmarkCase row in WarmUpRows)
            await WorkloadRunner.WarmUpAsync(system, row, duration / WarmUpRows.Count, stopped);
    }

    private Task MeasureColdAsync(IBenchmarkTarget system) => MeasuresCold
        ? record(system.Name, BenchmarkCase.Cold, () => MeasureColdLocksAsync(system, stopped))
        : Task.CompletedTask;

    private Task MeasureColdAsync(ComparedSystem? rival) => MeasuresCold && rival is not null
        ? record(rival.Name, BenchmarkCase.Cold, () => rival.MeasureAsync(ColdLocks, ColdPeriod, stopped))
        : Task.CompletedTask;

    private Task MeasureAsync(IBenchmarkTarget system, BenchmarkCase row) => record(
        system.Name, row, () => WorkloadRunner.RunAsync(system, row, WorkloadRunner.WarmUpOf(options.Duration), row.Periods * options.Duration, stopped));

    private Task MeasureAsync(ComparedSystem? rival, BenchmarkCase row)
    {
        if (rival is null || !rival.Supports(row))
            return Task.CompletedTask;

        return record(rival.Name, row, async () =>
        {
            await rival.MeasureAsync(row, WorkloadRunner.WarmUpOf(options.Duration), stopped);
            return await rival.MeasureAsync(row, row.Periods * options.Duration, stopped);
        });
    }
}
