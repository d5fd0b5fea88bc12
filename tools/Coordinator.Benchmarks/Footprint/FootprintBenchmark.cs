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
    // Single starts and handovers of one build differ by a factor of up to two.
    private const int Rounds = 8;
    private const double Mebibyte = 1 << 20;
    private const string SpinLimit = "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit";

    // The default covers one health check of each instance. A shorter period can miss its connection and statements.
    private static readonly NumberOption IdleSeconds = new("--seconds", Default: 60, Min: 1, Max: 600);

    /// <summary>
    /// The time between startup and the measured idle period. It includes the first periodic health check of the
    /// instance that started last, which opens a connection and compiles code.
    /// </summary>
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(65);

    public static IReadOnlyList<string> Modes { get; } = [nameof(InstanceConnections.Direct), nameof(InstanceConnections.ThroughDatabase)];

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
        ProcessUsageReader.KeepTieredCompilerThreads();
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
        await using PostgresActivityMonitor server = new(database);
        // The builds of one kind are adjacent, so that they are measured at nearly the same time.
        FootprintDeployment[] deployments =
        [
            new(FootprintBenchmarkApp.DistributedLock, program: null, database, server),
            .. Modes.SelectMany(mode => new[] { null, baseline }.Distinct().Select(program => new FootprintDeployment(mode, program, database, server))),
        ];
        Console.WriteLine($"Two instances each. Idle: {seconds} s, each instance holds one lock.");
        PrintRow("", deployments.Select(deployment => deployment.Name));
        PrintRow("", deployments.Select(_ => "first / second"));
        try
        {
            foreach (FootprintDeployment deployment in deployments)
                await deployment.StartAsync();
            await MeasureIdleAsync([.. deployments.SelectMany(deployment => deployment.Instances)], server, seconds, stopped);
            foreach (FootprintDeployment deployment in deployments)
                await deployment.StopAsync();
            Console.WriteLine($"Medians of {Rounds} alternating rounds on new databases. Load: 50 workers in each instance.");
            PrintRounds(await AlternatingRounds.MeasureAsync(deployments, Rounds, deployment => deployment.MeasureRoundAsync(stopped)));
        }
        finally
        {
            foreach (FootprintDeployment deployment in deployments)
                await deployment.StopAsync();
        }
    }

    private static async Task MeasureIdleAsync(FootprintAppProcess[] instances, PostgresActivityMonitor server, int seconds, CancellationToken stopped)
    {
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
        PrintPairs("Resident MiB, idle", "F0", after.Select(usage => usage.ResidentBytes / Mebibyte));
        PrintPairs("Private MiB, idle", "F0", after.Select(usage => usage.PrivateBytes / Mebibyte));
    }

    private static void PrintRounds(List<FootprintRound>[] deployments)
    {
        PrintMedians("Private MiB before the load", "F1", round => round.PrivateBytes[0] / Mebibyte, round => round.PrivateBytes[1] / Mebibyte);
        PrintPairs("Connections, peak of all rounds", "F0", deployments.SelectMany(
            rounds => new double[] { rounds.Max(round => round.PeakConnections[0]), rounds.Max(round => round.PeakConnections[1]) }));
        PrintMedians("Locks/s under load, not warmed up", "F0", round => round.LocksPerSecond[0], round => round.LocksPerSecond[1]);
        PrintMedians("Longest lock while the first stops, ms", "F0", round => round.Handover.TotalMilliseconds);
        PrintMedians("Seconds to first lock after stop / kill", "F1", round => round.AfterStop.TotalSeconds, round => round.AfterKill.TotalSeconds);
        PrintMedians("CPU seconds to first lock after stop", "F1", round => round.StartCpu.TotalSeconds);

        void PrintMedians(string title, string format, params Func<FootprintRound, double>[] figures) =>
            PrintRow(title, deployments.Select(rounds => FormatCell(format, figures.Select(figure => BenchmarkTargetResult.Median(rounds.Select(figure))))));
    }

    private static void PrintPairs(string title, string format, IEnumerable<double> values) =>
        PrintRow(title, values.Chunk(2).Select(pair => FormatCell(format, pair)));

    private static string FormatCell(string format, IEnumerable<double> values) =>
        string.Join(" / ", values.Select(value => value.ToString(format, CultureInfo.InvariantCulture)));

    private static void PrintRow(string title, IEnumerable<string> cells) =>
        Console.WriteLine($"{title,-40}{string.Concat(cells.Select(cell => $"{cell,25}"))}");
}
