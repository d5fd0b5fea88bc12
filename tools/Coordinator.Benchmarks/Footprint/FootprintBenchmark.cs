using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>
/// Compares the resources that two instances of an application use with DistributedLock.Postgres and with Coordinator
/// in each connection mode.
/// </summary>
internal static class FootprintBenchmark
{
    private const int LoadSeconds = 3;
    private const string SpinLimit = "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit";

    // The default covers one health check of each instance. A shorter period can miss its connection and statements.
    private static readonly NumberOption IdleSeconds = new("--seconds", Default: 60, Min: 1, Max: 600);

    /// <summary>The time between startup and the measured idle period.</summary>
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(15);

    private static readonly string[] Kinds =
        [FootprintBenchmarkApp.DistributedLock, nameof(InstanceConnections.Direct), nameof(InstanceConnections.ThroughDatabase)];

    public static async Task<int> RunAsync(string[] args)
    {
        if (!BaselineOption.TryTake(ref args, out string? baseline) || IdleSeconds.Parse("footprint", args) is not { } seconds)
            return 2;
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("footprint requires Linux, because it reads /proc.");
            return 2;
        }
        return await StopSignals.RunAsync(stopped => RunAsync(seconds, baseline, stopped));
    }

    /// <summary>Gives the applications .NET's default in hexadecimal, because this program never spins.</summary>
    public static void UseDefaultSpinLimit() => Environment.SetEnvironmentVariable(SpinLimit, Environment.GetEnvironmentVariable(SpinLimit) ?? "46");

    private static async Task RunAsync(int seconds, string? baseline, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        UseDefaultSpinLimit();
        // Keep the thread of the tiered compiler for an hour, so that its CPU time can be read.
        Environment.SetEnvironmentVariable("DOTNET_TC_BackgroundWorkerTimeoutMs", "36EE80");
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
        await using PostgresActivityMonitor server = new(database);
        FootprintDeployment[] deployments =
        [
            .. Kinds.Select(kind => new FootprintDeployment(kind, program: null, database, server)),
            .. Kinds.Skip(1).Where(_ => baseline is not null).Select(kind => new FootprintDeployment(kind, baseline, database, server)),
        ];
        try
        {
            foreach (FootprintDeployment deployment in deployments)
                await deployment.StartAsync();
            FootprintAppProcess[] instances = [.. deployments.SelectMany(deployment => deployment.Instances)];
            Console.WriteLine($"Two instances each. Idle: {seconds} s, each instance holds one lock. Load: 50 workers in each instance.");
            PrintRow("", deployments.Select(deployment => deployment.Name));
            PrintRow("", deployments.Select(_ => "first / second"));

            await server.LogStatementsAsync(true);
            await Task.Delay(Settle, stopped);
            ResourceUsage[] before = await Task.WhenAll(instances.Select(instance => instance.ReadUsageAsync(server)));
            Dictionary<string, int> idle = await server.PeakConnectionsAsync(Task.Delay(TimeSpan.FromSeconds(seconds), stopped));
            ResourceUsage[] after = await Task.WhenAll(instances.Select(instance => instance.ReadUsageAsync(server)));
            await server.LogStatementsAsync(false);
            IEnumerable<double> PerSecond(Func<ResourceUsage, double> counter) =>
                before.Zip(after, (first, last) => (counter(last) - counter(first)) / (last.At - first.At).TotalSeconds);
            PrintPairs("Connections, idle", "F0", instances.Select(instance => (double)idle.GetValueOrDefault(instance.Name)));
            PrintPairs("Statements/s, idle", "F2", PerSecond(usage => usage.Statements));
            PrintPairs("Npgsql spans/s, idle", "F2", PerSecond(usage => usage.Spans));
            PrintPairs("% of a core, idle, without recompilation", "F2", PerSecond(usage => (usage.Cpu - usage.Recompiling).TotalSeconds * 100));
            PrintPairs("% of a core for recompilation", "F2", PerSecond(usage => usage.Recompiling.TotalSeconds * 100));
            PrintPairs("Resident MiB, idle", "F0", after.Select(usage => usage.ResidentBytes / (double)(1 << 20)));
            PrintPairs("Private MiB, idle", "F0", after.Select(usage => usage.PrivateBytes / (double)(1 << 20)));

            List<double> peaks = [], rates = [];
            foreach (FootprintDeployment deployment in deployments)
            {
                Task<string[]> load = Task.WhenAll(deployment.Instances.Select(instance => instance.Process.RequestAsync($"load {LoadSeconds}")));
                Dictionary<string, int> peak = await server.PeakConnectionsAsync(load);
                peaks.AddRange(deployment.Instances.Select(instance => (double)peak.GetValueOrDefault(instance.Name)));
                rates.AddRange((await load).Select(count => double.Parse(count, CultureInfo.InvariantCulture) / LoadSeconds));
            }
            PrintPairs("Connections, peak under load", "F0", peaks);
            PrintPairs("Locks/s under load, not warmed up", "F0", rates);

            List<string> handovers = [];
            foreach (FootprintDeployment deployment in deployments)
                handovers.Add(await deployment.MeasureHandoverAsync());
            PrintRow("Longest lock while the first stops, ms", handovers);

            List<double> starts = [];
            foreach (FootprintDeployment deployment in deployments)
                starts.AddRange(await deployment.MeasureRestartsAsync(stopped));
            PrintPairs("Seconds to first lock after stop / kill", "F1", starts);
            PrintRow("CPU seconds to first lock after stop", deployments.Select(one => one.StartCpu.TotalSeconds.ToString("F1", CultureInfo.InvariantCulture)));
        }
        finally
        {
            foreach (FootprintDeployment deployment in deployments)
                await deployment.DisposeAsync();
        }
    }

    private static void PrintPairs(string title, string format, IEnumerable<double> values) =>
        PrintRow(title, values.Select(value => value.ToString(format, CultureInfo.InvariantCulture)).Chunk(2).Select(pair => string.Join(" / ", pair)));

    private static void PrintRow(string title, IEnumerable<string> cells) =>
        Console.WriteLine($"{title,-40}{string.Concat(cells.Select(cell => $"{cell,25}"))}");
}
