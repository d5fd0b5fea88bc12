using System.Diagnostics;
using Coordinator.Benchmarks.Etcd;
using Coordinator.Benchmarks.Rivals;
using Coordinator.Benchmarks.Security;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// The running systems of one comparison: a Coordinator cluster, etcd and the selected rivals. They alternate within
/// each round, so that background load affects them equally.
/// </summary>
internal sealed class ComparedSystems : IAsyncDisposable
{
    private static readonly TimeSpan ColdPeriod = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromSeconds(20);

    // The first row uses every client, so that all of them find the leader, as long-lived busy clients do.
    private static readonly BenchmarkCase[] WarmUpRows =
    [
        new("lock", 100) { Connections = BenchmarkCase.MaxConnections }, new("put-100", 100) { Connections = BenchmarkCase.MaxConnections },
        new("get-linearizable", 100), new("lease-renew", 100), BenchmarkCase.All.Single(row => row.Name == "watch-fanout"),
        BenchmarkCase.All.Single(row => row.Name == "lock-contended"), new("lock", 1), new("put-100", 1),
    ];

    private readonly CompareOptions _options;
    private readonly ProgressBar _progress;
    private readonly CancellationToken _stopped;
    private readonly List<CoordinatorClient> _clients = [];
    private readonly CoordinatorBenchmarkTarget _coordinator;
    private readonly EtcdCluster _etcdCluster;
    private readonly EtcdBenchmarkTarget _etcd;
    private readonly List<ComparedSystem> _rivals = [];
    private SiloCluster? _baselineSilos;
    private CoordinatorBenchmarkTarget[] _baseline = [];

    /// <summary>Creates a comparison.</summary>
    /// <param name="endpoints">
    /// The addresses of all silos, with the leader's first. The clients receive them in reverse order, so that they
    /// start on a follower.
    /// </param>
    public ComparedSystems(
        SiloCluster silos, string host, string[] endpoints, EtcdCluster etcd, CompareOptions options, ProgressBar progress, CancellationToken stopped)
    {
        (_options, _progress, _stopped) = (options, progress, stopped);
        _coordinator = Connect(silos, host, endpoints);
        (_etcdCluster, _etcd) = (etcd, new EtcdBenchmarkTarget(etcd));
    }

    public async Task StartRivalsAsync()
    {
        if (_options.BaselineBuild is { } build)
        {
            _progress.Begin("starting the baseline");
            _baselineSilos = await SiloCluster.StartAsync(_coordinator.Name == "orleans", BenchmarkSecurityOptions.None, build, _stopped);
            _baseline = [Connect(_baselineSilos, "baseline", await _baselineSilos.AddressesAsync(_stopped))];
        }
        foreach (string name in _options.Rivals)
        {
            _progress.Begin($"starting {name}");
            _rivals.Add(await ComparedSystem.StartAsync(name, _etcdCluster, _stopped));
        }
    }

    /// <summary>Measures the first ten seconds of load on the new servers. This can be done only once.</summary>
    public async Task<BenchmarkCaseResult> MeasureColdAsync()
    {
        BenchmarkCase locks = BenchmarkCase.Cold with { Name = "lock" };
        // Warm the client on other servers. Otherwise, only the first measured build would pay for its JIT compilation.
        _progress.Begin("warming up the client");
        await using (SiloCluster spare = await SiloCluster.StartAsync(isOrleans: false, _stopped))
            await WorkloadRunner.WarmUpAsync(new CoordinatorBenchmarkTarget(spare, "spare"), locks, 2 * ColdPeriod, _stopped);
        return await MeasureAsync(locks, rounds: 1, TimeSpan.Zero, ColdPeriod) with { Row = BenchmarkCase.Cold };
    }

    /// <summary>Puts load on the systems whose JIT compiler recompiles hot code. etcd is precompiled.</summary>
    public async Task WarmUpAsync()
    {
        _progress.Begin("warming up");
        TimeSpan share = _options.WarmUp / WarmUpRows.Length;
        foreach (BenchmarkCase row in WarmUpRows)
        {
            foreach (CoordinatorBenchmarkTarget build in _baseline.Append(_coordinator))
                await WorkloadRunner.WarmUpAsync(build, row, share, _stopped);
        }
        foreach (ComparedSystem rival in _rivals.Where(rival => rival.NeedsWarmUp))
        {
            BenchmarkCase[] rows = [.. WarmUpRows.Where(rival.Supports)];
            foreach (BenchmarkCase row in rows)
                await rival.MeasureAsync(row, _options.WarmUp / rows.Length, _stopped);
        }
    }

    public Task<BenchmarkCaseResult> MeasureAsync(BenchmarkCase row) =>
        MeasureAsync(row, _options.Rounds, WorkloadRunner.WarmUpOf(_options.Duration), _options.Duration);

    /// <summary>
    /// Measures the cores that each kind of server process uses without load. An idle system takes that CPU time from
    /// the system that is being measured.
    /// </summary>
    public async Task<(string System, string Processes, double Cores)[]> MeasureIdleAsync()
    {
        _progress.Begin("measuring the idle systems");
        // Let the snapshots, vacuums and JIT compilation of the last row finish.
        await Task.Delay(IdlePeriod, _stopped);
        IBenchmarkTarget[] systems = [_coordinator, _etcd, .. _baseline];
        (string System, MeasuredProcessSet Set, TimeSpan Before)[] sets =
            [.. systems.SelectMany(system => system.FindProcesses().Select(set => (system.Name, set, set.ProcessorTime)))];
        long startedAt = Stopwatch.GetTimestamp();
        await Task.Delay(IdlePeriod, _stopped);
        return [.. sets.Select(one => (one.System, one.Set.Name, (one.Set.ProcessorTime - one.Before) / Stopwatch.GetElapsedTime(startedAt)))];
    }

    public async ValueTask DisposeAsync()
    {
        await new ParallelDisposal([.. _clients, .. _rivals]).DisposeAsync();
        if (_baselineSilos is not null)
            await _baselineSilos.DisposeAsync();
    }

    private CoordinatorBenchmarkTarget Connect(SiloCluster silos, string name, string[] endpoints)
    {
        CoordinatorClientOptions options = new() { Endpoints = [.. Enumerable.Reverse(endpoints)], RequestTimeout = CoordinatorBenchmarkTarget.WaitTimeout };
        CoordinatorClient[] clients = [.. Enumerable.Range(0, BenchmarkCase.MaxConnections).Select(_ => new CoordinatorClient(options))];
        _clients.AddRange(clients);
        return new CoordinatorBenchmarkTarget(silos, name) { SharedClients = clients };
    }

    private async Task<BenchmarkCaseResult> MeasureAsync(BenchmarkCase row, int rounds, TimeSpan warmUp, TimeSpan duration)
    {
        (string Name, Func<Task<BenchmarkTargetResult>> MeasureAsync)[] systems =
        [
            (_coordinator.Name, () => WorkloadRunner.RunAsync(_coordinator, row, warmUp, duration, _stopped)),
            (_etcd.Name, () => WorkloadRunner.RunAsync(_etcd, row, warmUp, duration, _stopped)),
            .. _baseline.Select(
                build => (build.Name, (Func<Task<BenchmarkTargetResult>>)(() => WorkloadRunner.RunAsync(build, row, warmUp, duration, _stopped)))),
            .. _rivals.Where(rival => rival.Supports(row)).Select(rival => (rival.Name, (Func<Task<BenchmarkTargetResult>>)(() => MeasureRivalAsync(rival)))),
        ];
        int measured = 0;
        List<BenchmarkTargetResult>[] figures = await AlternatingRounds.MeasureAsync(systems, rounds, async (system, round) =>
        {
            _progress.Begin($"{row.Name}, {row.Workers} workers, round {round + 1} of {rounds}");
            BenchmarkTargetResult result = await system.MeasureAsync();
            if (++measured % systems.Length == 0)
                _progress.End();
            return result;
        });
        return BenchmarkCaseResult.OfContenders(row, _coordinator.Name, [.. figures[0].Zip(figures[1])]) with
        {
            Rivals = systems.Length == 2 ? null
                : Enumerable.Range(2, systems.Length - 2).ToDictionary(i => systems[i].Name, i => ComparedSystemResult.Of([.. figures[0].Zip(figures[i])])),
        };

        async Task<BenchmarkTargetResult> MeasureRivalAsync(ComparedSystem rival)
        {
            if (warmUp > TimeSpan.Zero)
                await rival.MeasureAsync(row, warmUp, _stopped);
            return await rival.MeasureAsync(row, duration, _stopped);
        }
    }
}
