using Coordinator.Benchmarks.Log;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Compares Coordinator with etcd, ZooKeeper and plain PostgreSQL techniques on one machine in one run.
/// </summary>
internal sealed class CompareCommand
{
    private readonly CompareOptions _options;
    private readonly CancellationToken _stopped;
    private readonly ProgressBar _progress;
    private readonly ComparedSystems _systems;
    private readonly ComparisonRounds _rounds = new();
    private int _round;
    private bool _hasFailed;

    private CompareCommand(CompareOptions options, CancellationToken stopped)
    {
        _options = options;
        _stopped = stopped;
        int turns = IsCompared ? ComparedSystems.NamesOf(options).Count : 0;
        _progress = new ProgressBar((turns + (options.Rows.Any(row => row.Baseline) ? 1 : 0)) * options.Rounds);
        _systems = new ComparedSystems(options, _progress, RecordAsync, stopped);
    }

    private bool IsCompared => _options.Rows.Any(row => !row.Baseline);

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
        if (baseline is not null)
            return await StopSignals.RunAsync(stopped => new BuildComparison(options, baseline, stopped).RunAsync());
        if ((problem = MachineDescription.Problem(options)).Length > 0)
        {
            Console.Error.WriteLine(problem);
            return 2;
        }
        return await StopSignals.RunAsync(stopped => new CompareCommand(options, stopped).RunAsync());
    }

    private async Task<int> RunAsync()
    {
        Console.WriteLine(MachineDescription.Description);
        try
        {
            if (IsCompared)
                await CompareAsync();
            if (_options.Rows.Any(row => row.Baseline))
                await MeasurePostgresAsync();
        }
        finally
        {
            // A canceled or failed run also reports its partial results.
            Report();
        }

        return _hasFailed ? 1 : 0;
    }

    private async Task CompareAsync()
    {
        if (_options.Rows.Contains(BenchmarkCase.Cold))
        {
            _progress.Begin("warming up the client");
            await ComparedSystems.WarmUpClientAsync(_stopped);
        }

        await AlternatingRounds.MeasureAsync(ComparedSystems.NamesOf(_options), _options.Rounds, async (system, round) =>
        {
            _round = round;
            await _systems.RunTurnAsync(system);
            _progress.End();
            return true;
        });
    }

    private async Task MeasurePostgresAsync()
    {
        const int Servers = 3;
        await using BenchmarkPostgresServers servers = await BenchmarkPostgresServers.StartAsync(Servers, _stopped);
        PostgresBenchmarkTarget postgres = new(servers.Servers);
        TimeSpan warmUp = WorkloadRunner.WarmUpOf(_options.Duration);
        for (_round = 0; _round < _options.Rounds; _round++)
        {
            foreach (BenchmarkCase row in _options.Rows.Where(row => row.Baseline))
                await RecordAsync(ComparisonRounds.Postgres, row, () => WorkloadRunner.RunAsync(postgres, row, warmUp, _options.Duration, _stopped));
            _progress.End();
        }
    }

    /// <summary>Runs one measurement. A failure is reported and does not stop the other measurements.</summary>
    private async Task RecordAsync(string system, BenchmarkCase row, Func<Task<BenchmarkTargetResult>> measure)
    {
        _progress.Begin($"{system}, {row.Name}, {row.Workers} workers, round {_round + 1} of {_options.Rounds}");
        try
        {
            _rounds.Add(system, row, _round, await measure());
        }
        catch (Exception e) when (!_stopped.IsCancellationRequested)
        {
            _hasFailed = true;
            _progress.Clear();
            Console.Error.WriteLine($"Failed to measure {row.Name} with {row.Workers} workers on {system}: {e}");
        }
    }

    private void Report()
    {
        _progress.Clear();
        List<BenchmarkCaseResult> results = [.. _rounds.Results(_options)];
        if (results.Count == 0)
            return;

        Console.WriteLine(TextReportFormatter.Head);
        foreach (BenchmarkCaseResult result in results)
            Console.WriteLine(TextReportFormatter.Of(result));
        Console.WriteLine(TextReportFormatter.OfOtherProcesses(_rounds.MaxOtherCores));

        string json = JsonReportFormatter.Of(results);
        if (_options.JsonFile is { } jsonFile)
            File.WriteAllText(jsonFile, json);
        if (_options.ChartFile is { } chartFile && RatioChartRenderer.Draw(json) is { } chart)
            File.WriteAllText(chartFile, chart);
        if (_options.PlotFolder is { } folder)
            LatencyPlotWriter.Write(folder, results);
    }
}
