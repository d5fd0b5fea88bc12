using System.Diagnostics;
using Coordinator.Benchmarks.Etcd;
using Coordinator.Benchmarks.Security;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Compares the CPU time of three idle servers and their databases with that of three etcd members, first without
/// clients, and then with one client that holds a lock. All systems run during the same interval.
/// </summary>
internal static class IdleComparison
{
    private static readonly NumberOption Seconds = new("--seconds", Default: 60, Min: 5, Max: 3_600);
    private static readonly NumberOption Rest = new("--rest", Default: 60, Min: 0, Max: 86_400);
    private static readonly BenchmarkCase WarmUpRow = new("lock", 16);
    private static readonly TimeSpan WarmUpTime = TimeSpan.FromSeconds(15);

    /// <summary>Both products renew a session three times in a TTL of 10 s.</summary>
    private static readonly TimeSpan EtcdRenewalInterval = TimeSpan.FromSeconds(10) / 3;

    public static async Task<int> RunAsync(string[] words)
    {
        if (!BaselineOption.TryTake(ref words, out string? baseline))
            return 2;

        string etcd = EtcdCluster.Program;
        if (words is [.. string[] others, "--etcd", string program])
            (words, etcd) = (others, program);

        int restWords = words is ["--rest", _, ..] ? 2 : 0;
        if (Rest.Parse("compare idle", words[..restWords]) is not { } rest || Seconds.Parse("compare idle", words[restWords..]) is not { } seconds)
            return 2;

        return await StopSignals.RunAsync(stopped => CompareAsync(etcd, baseline, TimeSpan.FromSeconds(rest), TimeSpan.FromSeconds(seconds), stopped));
    }

    private static async Task<int> CompareAsync(string etcdProgram, string? baseline, TimeSpan rest, TimeSpan duration, CancellationToken stopped)
    {
        ProcessUsageReader.KeepTieredCompilerThreads();
        await using EtcdCluster etcd = await EtcdCluster.StartAsync(etcdProgram, stopped);
        await using SiloCluster own = await SiloCluster.StartAsync(isOrleans: true, stopped);
        await using SiloCluster? other =
            baseline is null ? null : await SiloCluster.StartAsync(isOrleans: true, BenchmarkSecurityOptions.None, baseline, stopped);
        IBenchmarkTarget[] systems = [new EtcdBenchmarkTarget(etcd), new CoordinatorBenchmarkTarget(own, "Coordinator")];
        if (other is not null)
            systems = [.. systems, new CoordinatorBenchmarkTarget(other, "baseline")];

        Console.WriteLine($"etcd {await etcd.ReadVersionAsync(stopped)}. Percent of a core:");
        foreach (IBenchmarkTarget system in systems)
            await WorkloadRunner.WarmUpAsync(system, WarmUpRow, WarmUpTime, stopped);

        // Let the JIT compiler and the databases complete the work that the load has caused. Work that runs once a
        // second is optimized only after half an hour.
        await Task.Delay(rest, stopped);
        await MeasureAsync("No client", systems, Task.Delay(duration, stopped));

        await using CoordinatorClient holder = new(await own.ClientOptionsAsync("benchmark", stopped));
        await using LockHandle held = await holder.Locks.AcquireAsync("idle", cancellationToken: stopped);
        await using CoordinatorClient? otherHolder = other is null ? null : new(await other.ClientOptionsAsync("benchmark", stopped));
        await using LockHandle? otherHeld = otherHolder is null ? null : await otherHolder.Locks.AcquireAsync("idle", cancellationToken: stopped);
        await using EtcdClient etcdHolder = new((await etcd.AddressesAsync(stopped))[0]);
        await RenewAsync(etcdHolder, duration / 4, stopped);
        await MeasureAsync("One held lock", systems, RenewAsync(etcdHolder, duration, stopped));
        return 0;
    }

    private static async Task RenewAsync(EtcdClient client, TimeSpan duration, CancellationToken stopped)
    {
        long startedAt = Stopwatch.GetTimestamp();
        long lease = await client.GrantLeaseAsync(stopped);
        await using EtcdLeaseRenewer renewer = new(client);
        while (Stopwatch.GetElapsedTime(startedAt) < duration)
        {
            await renewer.RenewAsync(lease);
            await Task.Delay(EtcdRenewalInterval, stopped);
        }
    }

    /// <param name="systems">The systems, of which etcd is the first.</param>
    private static async Task MeasureAsync(string title, IBenchmarkTarget[] systems, Task period)
    {
        long startedAt = Stopwatch.GetTimestamp();
        TimeSpan[][] before = [.. systems.Select(ProcessorTimesOf)];
        await period;
        TimeSpan[][] after = [.. systems.Select(ProcessorTimesOf)];
        TimeSpan elapsed = Stopwatch.GetElapsedTime(startedAt);

        double[][] percents = [.. before.Zip(after, (from, to) => from.Zip(to, (first, last) => 100 * ((last - first) / elapsed)).ToArray())];
        Console.WriteLine(title);
        foreach ((IBenchmarkTarget system, double[] parts) in systems.Zip(percents))
        {
            IEnumerable<string> shares = system.FindProcesses().Zip(parts, (processes, percent) => $"{processes.Name} {percent:F1}");
            double total = parts[..^1].Sum(), settled = total - parts[^1], ofEtcd = percents[0].Sum();
            Console.WriteLine(
                $"  {system.Name,-12} {total,5:F1}  {total / ofEtcd,5:F2}x, without JIT recompilation {settled,5:F1}  {settled / ofEtcd,5:F2}x  "
                + $"(in total: {string.Join(", ", shares)})");
        }
    }

    /// <summary>Returns the time of each set of processes, followed by the part that the JIT compiler used.</summary>
    private static TimeSpan[] ProcessorTimesOf(IBenchmarkTarget system)
    {
        IReadOnlyList<MeasuredProcessSet> sets = system.FindProcesses();
        TimeSpan compiling = sets.SelectMany(set => set.Trees).Aggregate(TimeSpan.Zero, (sum, tree) => sum + ProcessUsageReader.OfTieredCompiler(tree[0]));
        return [.. sets.Select(set => set.ProcessorTime), compiling];
    }
}
