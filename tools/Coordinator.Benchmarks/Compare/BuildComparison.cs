using System.Globalization;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Compares the servers of this build with those of another build, through this build's client.</summary>
/// <remarks>
/// A shared machine's speed changes by a quarter within a minute, which hides a difference of a few percent between
/// two turns. Both clusters therefore run at the same time, and the load alternates between them every second.
/// </remarks>
internal sealed class BuildComparison(CompareOptions options, string baseline, CancellationToken stopped)
{
    private static readonly TimeSpan Slice = TimeSpan.FromSeconds(1);

    private readonly Dictionary<BenchmarkCase, List<(BenchmarkTargetResult Own, BenchmarkTargetResult Other)>> _slices = [];

    private IEnumerable<BenchmarkCase> Rows => options.Rows.Where(row => !row.Baseline);

    public async Task<int> RunAsync()
    {
        Console.WriteLine(MachineDescription.Description);
        if (Rows.Contains(BenchmarkCase.Cold))
            await ComparedSystems.WarmUpClientAsync(stopped);

        foreach (string host in options.Hosts)
        {
            if (Rows.Contains(BenchmarkCase.Cold))
                await MeasureColdAsync(host);
            for (int round = 0; round < options.Rounds && Rows.Any(row => row != BenchmarkCase.Cold); round++)
                await MeasureWarmAsync(host, isBaselineFirst: round % 2 == 0);

            Report(host);
            _slices.Clear();
        }

        return 0;
    }

    /// <summary>Runs one cluster at a time, because the other's JIT compiler would take a share of the CPU.</summary>
    private async Task MeasureColdAsync(string host)
    {
        Record(BenchmarkCase.Cold, await AlternatingRounds.MeasureAsync([null, baseline], options.Rounds, async (string? build) =>
        {
            await using MeasuredServers servers = await MeasuredServers.StartAsync(host, build, stopped);
            return await ComparedSystems.MeasureColdLocksAsync(servers.Target, stopped);
        }));
    }

    private async Task MeasureWarmAsync(string host, bool isBaselineFirst)
    {
        await using MeasuredServers first = await MeasuredServers.StartAsync(host, isBaselineFirst ? baseline : null, stopped);
        await using MeasuredServers second = await MeasuredServers.StartAsync(host, isBaselineFirst ? null : baseline, stopped);
        (IBenchmarkTarget own, IBenchmarkTarget other) = isBaselineFirst ? (second.Target, first.Target) : (first.Target, second.Target);

        // The warm-up alternates too. Otherwise, the first build would get less load while the client compiles a row.
        foreach (BenchmarkCase row in ComparedSystems.WarmUpRows)
            await AlternateAsync(own, other, row, options.WarmUp / ComparedSystems.WarmUpRows.Count);

        foreach (BenchmarkCase row in Rows.Where(row => row != BenchmarkCase.Cold))
            Record(row, await AlternateAsync(own, other, row, Slice + (row.Periods * options.Duration)), skipped: 1);
    }

    /// <returns>The slices of each build.</returns>
    private async Task<List<BenchmarkTargetResult>[]> AlternateAsync(IBenchmarkTarget own, IBenchmarkTarget other, BenchmarkCase row, TimeSpan duration)
    {
        await using Workload ownLoad = await own.PrepareAsync(row, stopped);
        await using Workload otherLoad = await other.PrepareAsync(row, stopped);
        (IBenchmarkTarget Target, Workload Load)[] builds = [(own, ownLoad), (other, otherLoad)];
        return await AlternatingRounds.MeasureAsync(
            builds, (int)(duration / Slice), build => WorkloadRunner.RunAsync(build.Target, build.Load, row, Slice, stopped));
    }

    private void Record(BenchmarkCase row, List<BenchmarkTargetResult>[] builds, int skipped = 0)
    {
        _slices.TryAdd(row, []);
        _slices[row].AddRange(builds[0].Zip(builds[1]).Skip(skipped));
    }

    private void Report(string host)
    {
        Console.WriteLine($"The {host} host of this build, divided by the baseline:");
        Console.WriteLine($"{"row",-20}{"workers",8}{"ops/s",9}{"baseline",9}{"other CPU %",13}{"baseline",9}{"failed",8}  "
            + $"{"throughput",-30}CPU time of the servers for each operation");
        foreach (BenchmarkCase row in Rows)
        {
            BenchmarkTargetResult[] own = [.. _slices[row].Select(slice => slice.Own)], other = [.. _slices[row].Select(slice => slice.Other)];
            PairedRatio RatioOf(Func<BenchmarkTargetResult, double> figure) => PairedRatio.Of(own.Select(figure), other.Select(figure));
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{row.Name,-20}{row.Workers,8}{own.Average(one => one.OpsPerSecond),9:F0}{other.Average(one => one.OpsPerSecond),9:F0}"
                + $"{100 * own.Average(one => one.OtherCores),13:F0}{100 * other.Average(one => one.OtherCores),9:F0}"
                + $"{own.Concat(other).Sum(one => one.Failed),8}  {RatioOf(one => one.OpsPerSecond),-30}"
                + $"{RatioOf(one => one.ProcessorSeconds[CoordinatorBenchmarkTarget.Silos])}"));
        }
    }
}
