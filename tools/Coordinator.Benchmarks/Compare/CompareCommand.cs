using Coordinator.Benchmarks.Etcd;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Compares Coordinator with etcd, ZooKeeper and plain PostgreSQL techniques on one machine in one run.
/// </summary>
internal sealed class CompareCommand
{
    private readonly CompareOptions _options;
    private readonly CancellationToken _stopped;
    private readonly ProgressBar _progress;
    private readonly List<BenchmarkCaseResult> _results = [];
    private bool _hasFailed;

    private CompareCommand(CompareOptions options, CancellationToken stopped)
    {
        _options = options;
        _stopped = stopped;
        int compared = options.Rows.Where(row => !row.Baseline).Sum(row => row == BenchmarkCase.Cold ? 1 : options.Rounds) * options.Hosts.Count;
        _progress = new ProgressBar(compared + (options.Rows.Count(row => row.Baseline) * options.Rounds));
    }

    /// <summary>Runs the comparison.</summary>
    /// <returns>
    /// The exit code, which is 0 on success, 1 if a row could not be measured, 2 if the run could not start, or 130 if
    /// it was canceled.
    /// </returns>
    public static async Task<int> RunAsync(string[] words)
    {
        if (!BaselineOption.TryTake(ref words, out string? baseline))
            return 2;
        if (CompareOptions.Parse(words, out string problem) is not { } options)
        {
            Console.Error.WriteLine($"{problem}\n{CompareOptions.Usage}");
            return 2;
        }
        if ((problem = MachineDescription.Problem(options)).Length > 0)
        {
            Console.Error.WriteLine(problem);
            return 2;
        }
        return await StopSignals.RunAsync(stopped => new CompareCommand(options with { BaselineBuild = baseline }, stopped).RunAsync());
    }

    private async Task<int> RunAsync()
    {
        Console.WriteLine(MachineDescription.Description);
        Console.WriteLine(TextReportFormatter.Head);
        bool areBaselinesDone = false;
        foreach (string host in _options.Hosts)
        {
            _progress.Begin($"starting silos of the {host} host");
            await using SiloCluster silos = await SiloCluster.StartAsync(host == "orleans", _stopped);
            if (_options.Rows.Any(row => !row.Baseline))
            {
                _progress.Begin("starting etcd");
                await using EtcdCluster etcd = await EtcdCluster.StartAsync(_options.Etcd ?? EtcdCluster.Program, _stopped);
                _progress.Clear();
                Console.WriteLine($"etcd {await etcd.ReadVersionAsync(_stopped)}");
                await using ComparedSystems comparison = new(silos, host, await silos.AddressesAsync(_stopped), etcd, _options, _progress, _stopped);
                await comparison.StartRivalsAsync();
                if (_options.Rows.Contains(BenchmarkCase.Cold))
                    await AddAsync(BenchmarkCase.Cold, comparison.MeasureColdAsync);
                await comparison.WarmUpAsync();
                foreach (BenchmarkCase row in _options.Rows.Where(row => !row.Baseline && row != BenchmarkCase.Cold))
                    await AddAsync(row, () => comparison.MeasureAsync(row));
                string idle = TextReportFormatter.OfIdle(await comparison.MeasureIdleAsync());
                _progress.Clear();
                Console.WriteLine(idle);
            }
            if (areBaselinesDone)
                continue;
            PostgresBenchmarkTarget postgres = new(silos.PeerServers);
            foreach (BenchmarkCase row in _options.Rows.Where(row => row.Baseline))
                await AddAsync(row, () => MeasureAloneAsync(row, postgres));
            areBaselinesDone = true;
            // If only PostgreSQL baseline benchmarks were selected, skip the remaining hosts, because those results do
            // not depend on the host.
            if (_options.Rows.All(row => row.Baseline))
                break;
        }
        _progress.Clear();
        return _hasFailed ? 1 : 0;
    }

    private async Task<BenchmarkCaseResult> MeasureAloneAsync(BenchmarkCase row, PostgresBenchmarkTarget postgres)
    {
        List<BenchmarkTargetResult> rounds = [];
        for (int round = 0; round < _options.Rounds; round++)
        {
            _progress.Begin($"{row.Name}, {row.Workers} workers, round {round + 1} of {_options.Rounds}");
            rounds.Add(await WorkloadRunner.RunAsync(postgres, row, WorkloadRunner.WarmUpOf(_options.Duration), _options.Duration, _stopped));
            _progress.End();
        }
        return BenchmarkCaseResult.OfPostgres(row, rounds);
    }

    /// <summary>
    /// Runs one benchmark, which is one row of the report. A failure is reported and does not stop the other
    /// benchmarks.
    /// </summary>
    private async Task AddAsync(BenchmarkCase row, Func<Task<BenchmarkCaseResult>> measure)
    {
        try
        {
            BenchmarkCaseResult result = await measure();
            _results.Add(result);
            _progress.Clear();
            Console.WriteLine(TextReportFormatter.Of(result));
            Write();
        }
        catch (Exception e) when (!_stopped.IsCancellationRequested)
        {
            _hasFailed = true;
            _progress.Clear();
            Console.Error.WriteLine($"Failed to measure {row.Name} with {row.Workers} workers: {e}");
        }
    }

    /// <summary>
    /// Writes the output files. It is called after each benchmark, so that a canceled run keeps its partial results.
    /// </summary>
    private void Write()
    {
        if (_options.JsonFile is { } file)
            File.WriteAllText(file, JsonReportFormatter.Of(_results));
        if (_options.PlotFolder is { } folder)
            LatencyPlotWriter.Write(folder, _results);
    }
}
