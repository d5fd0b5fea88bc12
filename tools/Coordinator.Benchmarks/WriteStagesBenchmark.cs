using System.Globalization;
using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks;

/// <summary>
/// Breaks down the latency of a configuration write into stages, using the silos' metrics and Linux counters. It
/// reports means, so that the stages add up to the total.
/// </summary>
internal static class WriteStagesBenchmark
{
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(40);
    private static readonly BenchmarkCase[] Rows = [new("put-100", 100), new("put-100", 1)];

    public static async Task<int> RunAsync(string[] args)
    {
        if (NumberOption.Seconds.Parse("stages", args) is not { } seconds)
            return 2;
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("stages requires Linux, because it reads /proc.");
            return 2;
        }
        return await StopSignals.RunAsync(stopped => RunAsync(TimeSpan.FromSeconds(seconds), stopped));
    }

    private static async Task RunAsync(TimeSpan duration, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        using HttpClient http = new();
        await using SiloCluster cluster = await SiloCluster.StartAsync(isOrleans: true, stopped);
        CoordinatorBenchmarkTarget silos = new(cluster, "orleans");
        foreach (BenchmarkCase row in Rows)
            await WorkloadRunner.WarmUpAsync(silos, row, WarmUp / Rows.Length, stopped);
        foreach (BenchmarkCase row in Rows.Reverse())
        {
            await using Workload workload = await silos.PrepareAsync(row, stopped);
            string[] addresses = await cluster.AddressesAsync(stopped);
            Dictionary<string, double>[] before = await ReadMetricsAsync(http, addresses, stopped);
            Dictionary<string, long> switchesBefore = ProcessUsageReader.Switches(cluster.SiloPids);
            BenchmarkTargetResult figures = await WorkloadRunner.RunAsync(silos, workload, row, duration, stopped);
            long switches = ProcessUsageReader.Switches(cluster.SiloPids)
                .Sum(thread => thread.Value - switchesBefore.GetValueOrDefault(thread.Key, thread.Value));
            Dictionary<string, double>[] after = await ReadMetricsAsync(http, addresses, stopped);
            Print(row, figures, switches, (silo, name) => after[silo].GetValueOrDefault(name) - before[silo].GetValueOrDefault(name));
        }
    }

    /// <summary>Prints the latency breakdown of one benchmark.</summary>
    /// <param name="rise">Returns the increase of a metric on a silo. Silo 0 hosts the leader.</param>
    private static void Print(BenchmarkCase row, BenchmarkTargetResult figures, long switches, Func<int, string, double> rise)
    {
        double Mean(int silo, string name) => rise(silo, $"{name}_sum") / rise(silo, $"{name}_count");
        double puts = rise(0, "coordinator_command_commit_duration_seconds_count");
        string Each(string name) => $"{rise(0, name) / puts:F2} on the leader's silo, {(rise(1, name) + rise(2, name)) / 2 / puts:F2} on each follower's";
        double whole = 1000 * row.Workers / figures.OpsPerSecond;
        double inbox = 1000 * Mean(0, "coordinator_command_queue_duration_seconds");
        double commit = 1000 * Mean(0, "coordinator_command_commit_duration_seconds");
        Console.WriteLine($"""

            {row.Workers} workers, {figures.OpsPerSecond:F0} puts per second. Per put:
              {whole - inbox - commit,6:F2} ms  client, network round trip and request handling
              {inbox,6:F2} ms  queued in the inbox of the leader's loop
              {commit,6:F2} ms  commit by a majority and apply on the leader
              {whole,6:F2} ms  total
              leader's write to PostgreSQL: {1000 * Mean(0, "coordinator_storage_write_duration_seconds"):F2} ms,
              {Mean(0, "coordinator_storage_write_entries"):F1} entries
              messages sent: {Each("coordinator_peer_messages_total")}
              thread pool work items: {Each("dotnet_thread_pool_work_item_count_total")}
              context switches of silo threads: {switches / puts:F1}
              processor time: {string.Join(", ", figures.ProcessorSeconds.Select(one => $"{one.Key} {one.Value * 100:F0} µs"))}
            """);
    }

    private static async Task<Dictionary<string, double>[]> ReadMetricsAsync(HttpClient http, string[] addresses, CancellationToken stopped)
    {
        // Wait first, because a silo can return briefly cached metrics.
        await Task.Delay(TimeSpan.FromSeconds(1), stopped);
        return await Task.WhenAll(addresses.Select(async address => (await http.GetStringAsync(new Uri($"{address}/metrics"), stopped))
            .Split('\n').Select(line => line.Split(' ')).Where(words => words is [var name, _] && name != "#" && !name.Contains('{'))
            .ToDictionary(words => words[0], words => double.Parse(words[1], CultureInfo.InvariantCulture))));
    }
}
