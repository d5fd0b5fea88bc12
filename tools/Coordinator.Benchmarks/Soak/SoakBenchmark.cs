using System.Globalization;
using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.Soak;

/// <summary>
/// Runs a steady mixed load for a long time and samples resource use and latency every minute, to show what grows. For
/// a quarter of the run, a transaction stays open in each database, as during a report or <c>pg_dump</c>.
/// </summary>
internal static class SoakBenchmark
{
    private const double Mebibyte = 1 << 20;
    private const int SampleSeconds = 60;

    private static readonly NumberOption Minutes = new("--minutes", Default: 60, Min: 4, Max: 24 * 60);

    public static async Task<int> RunAsync(string[] args)
    {
        if (args is not [SoakDeployment.InApplication or SoakDeployment.Servers, .. string[] rest] || !OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine($"soak requires Linux and a deployment, which is {SoakDeployment.InApplication} or {SoakDeployment.Servers}.");
            return 2;
        }
        return Minutes.Parse("soak", rest) is { } minutes ? await StopSignals.RunAsync(stopped => RunAsync(args[0], minutes, stopped)) : 2;
    }

    private static async Task RunAsync(string kind, int minutes, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        await using SoakDeployment deployment = await SoakDeployment.StartAsync(kind, stopped);
        await DatabaseWriteEstimator.PrintIdleAsync(deployment, stopped);

        // The mixed load would need two hours to fill the watch buffer and the settings history. Their growth would
        // hide a leak.
        for (int written = 0; written < MixedLoad.HistoryPuts; written += 100 * 100)
            await deployment.Instances[0].RequestAsync("puts 100 100").WaitAsync(stopped);

        (int opensAfter, int endsAfter) = (minutes * 3 / 8, (minutes * 3 / 8) + (minutes / 4));
        Console.WriteLine($"A transaction is open in minutes {opensAfter + 1} to {endsAfter}.");
        List<SoakMetricSample[]> samples = [];
        await SampleUntilAsync(opensAfter);
        await using (await VacuumBlockingTransactions.BeginAsync(deployment.Databases, stopped))
            await SampleUntilAsync(endsAfter);
        await SampleUntilAsync(minutes);

        string chart = Path.GetFullPath($"soak-{kind}.svg");
        await File.WriteAllTextAsync(chart, SoakChartRenderer.Draw(samples, opensAfter, endsAfter), stopped);
        Console.WriteLine($"The chart is in {chart}.");
        await DatabaseWriteEstimator.PrintLocksAsync(deployment, stopped);

        async Task SampleUntilAsync(int lastMinute)
        {
            while (samples.Count < lastMinute)
            {
                SoakMetricSample[] sample = await SampleAsync(deployment, stopped);
                samples.Add(sample);
                if (samples.Count == 1)
                    Console.WriteLine($"minute  {string.Join("  ", sample.Select(reading => reading.Name))}");
                Console.WriteLine($"{samples.Count,6}  {string.Join("  ", sample.Select(reading => reading.Text.PadLeft(reading.Name.Length)))}");
            }
        }
    }

    private static async Task<SoakMetricSample[]> SampleAsync(SoakDeployment deployment, CancellationToken stopped)
    {
        DatabaseUsage before = await DatabaseUsage.ReadAsync(deployment.Databases, stopped);
        ProcessorTicks ticksBefore = ProcessorTicks.Read();
        Task<string[]> loads = Task.WhenAll(deployment.Instances.Select(instance => instance.RequestAsync($"mixed {SampleSeconds}")));
        await deployment.RestartOthersAsync();
        double[][] results = [.. (await loads.WaitAsync(stopped)).Select(line => line.Split(' ').Select(ParseNumber).ToArray())];
        ProcessorTicks ticksAfter = ProcessorTicks.Read();
        DatabaseUsage after = await DatabaseUsage.ReadAsync(deployment.Databases, stopped);
        return
        [
            new("p50 ms", results.Max(result => result[0])),
            new("p99 ms", results.Max(result => result[1])),
            new("failures", results.Sum(result => result[2])),
            .. ProcessReadings("instance", [.. deployment.Instances.Select(instance => instance.Pid)]),
            .. deployment.ServerPids is [_, ..] servers ? ProcessReadings("server", servers) : [],
            new("tables MiB", after.TableBytes / Mebibyte),
            new("indexes MiB", after.IndexBytes / Mebibyte),
            new("WAL KiB/s", (after.WalBytes - before.WalBytes) / 1024 / after.SecondsSince(before)),
            // These readings distinguish a slower product from a slower machine.
            new("used CPU %", 100 * ticksAfter.ShareSince(ticksBefore, ticks => ticks.Used)),
            new("disk wait %", 100 * ticksAfter.ShareSince(ticksBefore, ticks => ticks.IoWait)),
            new("stolen CPU %", 100 * ticksAfter.ShareSince(ticksBefore, ticks => ticks.Stolen)),
        ];
    }

    /// <summary>Returns the highest resource use among the processes.</summary>
    private static SoakMetricSample[] ProcessReadings(string role, int[] pids) =>
    [
        new($"{role} MiB", pids.Max(ProcessUsageReader.PrivateBytes) / Mebibyte),
        new($"{role} threads", pids.Max(pid => Directory.GetFileSystemEntries($"/proc/{pid}/task").Length)),
        new($"{role} handles", pids.Max(pid => Directory.GetFileSystemEntries($"/proc/{pid}/fd").Length)),
    ];

    private static double ParseNumber(string text) => double.Parse(text, CultureInfo.InvariantCulture);
}

/// <summary>The value of one measured quantity in one minute.</summary>
internal sealed record SoakMetricSample(string Name, double Value)
{
    public string Text => Value.ToString("0.#", CultureInfo.InvariantCulture);
}
