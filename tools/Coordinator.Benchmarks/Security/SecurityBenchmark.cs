using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.Security;

/// <summary>
/// Measures the cost of TLS and access control by comparing two otherwise identical clusters. The benchmark switches
/// between the clusters every second, so that background load affects both clusters equally.
/// </summary>
internal static class SecurityBenchmark
{
    private const int RoundsOfRow = 10;
    private static readonly TimeSpan Slice = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The warm-up time for both clusters. Without a warm-up, JIT compilation time would be counted as a cost of TLS
    /// and access control.
    /// </summary>
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan RowWarmUp = TimeSpan.FromSeconds(1);

    private static readonly BenchmarkCase[] Rows = [new("lock", 100), new("put-100", 100), new("lock", 1), new("put-100", 1)];

    public static async Task<int> RunAsync(string[] args)
    {
        if (!TryParse(args, out bool isOrleans, out bool isEncrypted, out bool requiresAuthentication))
        {
            Console.Error.WriteLine("rights accepts --host orleans or cluster, and --with tls, rights or both.");
            return 2;
        }
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("rights requires Linux, because it reads /proc.");
            return 2;
        }
        return await StopSignals.RunAsync(stopped => RunAsync(isOrleans, isEncrypted, requiresAuthentication, stopped));
    }

    private static async Task RunAsync(bool isOrleans, bool isEncrypted, bool requiresAuthentication, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        using BenchmarkSecurityOptions security = await BenchmarkSecurityOptions.CreateAsync(isEncrypted, requiresAuthentication);
        await using SiloCluster open = await SiloCluster.StartAsync(isOrleans, stopped);
        await using SiloCluster closed = await SiloCluster.StartAsync(isOrleans, security, stopped);
        if (requiresAuthentication)
            await closed.PutPolicyAsync(stopped);
        CoordinatorBenchmarkTarget[] contenders = [new(open, "open"), new(closed, "closed")];
        foreach (BenchmarkCase row in Rows)
            await Task.WhenAll(contenders.Select(contender => WorkloadRunner.WarmUpAsync(contender, row, WarmUp / Rows.Length, stopped)));
        string with = isEncrypted && requiresAuthentication ? "TLS and access control" : isEncrypted ? "TLS" : "rights";
        Console.WriteLine($"{(isOrleans ? "Orleans" : "cluster")} host, medians of {RoundsOfRow} rounds; ratio: with {with} / open");
        Console.WriteLine(
            $"{"row",-10}{"workers",8} {"open: ops/s",12}{"p50 ms",8}{"p99 ms",8} {"closed: ops/s",14}{"p50 ms",8}{"p99 ms",8} "
            + $"{"ratio",7} {"processor time: ratio",22}{"silos",8}{"PostgreSQL",12}{"client",8}");
        foreach (BenchmarkCase row in Rows)
            Console.WriteLine(Line(row, await CompareAsync(row, contenders, stopped)));
    }

    private static async Task<List<(BenchmarkTargetResult Open, BenchmarkTargetResult Closed)>> CompareAsync(
        BenchmarkCase row, CoordinatorBenchmarkTarget[] contenders, CancellationToken stopped)
    {
        await using Workload open = await contenders[0].PrepareAsync(row, stopped);
        await using Workload closed = await contenders[1].PrepareAsync(row, stopped);
        (CoordinatorBenchmarkTarget Target, Workload Workload)[] sides = [(contenders[0], open), (contenders[1], closed)];
        foreach ((CoordinatorBenchmarkTarget target, Workload workload) in sides)
            await WorkloadRunner.RunAsync(target, workload, row, RowWarmUp, stopped);
        List<BenchmarkTargetResult>[] figures =
            await AlternatingRounds.MeasureAsync(sides, RoundsOfRow, side => WorkloadRunner.RunAsync(side.Target, side.Workload, row, Slice, stopped));
        return [.. figures[0].Zip(figures[1])];
    }

    private static string Line(BenchmarkCase row, List<(BenchmarkTargetResult Open, BenchmarkTargetResult Closed)> rounds)
    {
        BenchmarkTargetResult open = BenchmarkTargetResult.MedianOf([.. rounds.Select(round => round.Open)]), closed =
            BenchmarkTargetResult.MedianOf([.. rounds.Select(round => round.Closed)]);
        double RatioOf(Func<BenchmarkTargetResult, double> figure) =>
            BenchmarkTargetResult.Median(rounds.Select(round => figure(round.Closed) / figure(round.Open)));
        return $"{row.Name,-10}{row.Workers,8} {open.OpsPerSecond,12:F0}{open.P50Ms,8:F2}{open.P99Ms,8:F1} "
            + $"{closed.OpsPerSecond,14:F0}{closed.P50Ms,8:F2}{closed.P99Ms,8:F1} "
            + $"{RatioOf(figures => figures.OpsPerSecond),7:F2} {RatioOf(figures => figures.ProcessorSeconds.Values.Sum()),22:F2}"
            + $"{RatioOf(figures => figures.ProcessorSeconds["silos"]),8:F2}{RatioOf(figures => figures.ProcessorSeconds["PostgreSQL"]),12:F2}"
            + $"{RatioOf(figures => figures.ProcessorSeconds["client"]),8:F2}"
            + (open.Failed + closed.Failed > 0 ? $"  ({open.Failed} and {closed.Failed} failed)" : "");
    }

    private static bool TryParse(string[] args, out bool isOrleans, out bool isEncrypted, out bool requiresAuthentication)
    {
        (isOrleans, isEncrypted, requiresAuthentication) = (true, true, true);
        for (int i = 0; i < args.Length; i += 2)
        {
            switch (args[i..Math.Min(i + 2, args.Length)])
            {
                case ["--host", "orleans" or "cluster"]:
                    isOrleans = args[i + 1] == "orleans";
                    break;
                case ["--with", "tls" or "rights" or "both"]:
                    (isEncrypted, requiresAuthentication) = (args[i + 1] != "rights", args[i + 1] != "tls");
                    break;
                default:
                    return false;
            }
        }
        return true;
    }
}
