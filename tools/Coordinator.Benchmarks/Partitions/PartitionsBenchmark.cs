using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
using Coordinator.Benchmarks.Rivals;

namespace Coordinator.Benchmarks.Partitions;

/// <summary>Compares how a partitioned service and Wolverine's agents spread work over five real processes.</summary>
internal static class PartitionsBenchmark
{
    private const string Coordinator = "coordinator";
    private const string Wolverine = "wolverine";

    /// <summary>Runs the benchmark.</summary>
    /// <param name="args">The systems and the partition counts to measure, in any order.</param>
    public static async Task<int> RunAsync(string[] args)
    {
        string[] systems = [.. args.Where(word => word is Coordinator or Wolverine)];
        int[] counts = [.. args.Select(word => int.TryParse(word, CultureInfo.InvariantCulture, out int count) ? count : 0).Where(count => count > 0)];
        if (systems.Length + counts.Length < args.Length || !OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine($"partitions requires Linux, and accepts {Coordinator}, {Wolverine} and partition counts.");
            return 2;
        }
        return await StopSignals.RunAsync(stopped =>
            RunAsync(systems is [] ? [Coordinator, Wolverine] : systems, counts is [] ? [64, 10_000] : counts, stopped));
    }

    private static async Task RunAsync(string[] systems, int[] counts, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        Console.WriteLine(PartitionScenarioRunner.Head);
        foreach (string system in systems)
        {
            foreach (int count in counts)
            {
                await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
                string[] program = system == Wolverine
                    ? [await BuildWolverineAsync(database.Folder, stopped)]
                    : [typeof(PartitionsBenchmarkApp).Assembly.Location, PartitionsBenchmarkApp.Command];
                await using PartitionScenarioRunner scenarios = new(
                    system, ["dotnet", .. program, database.ConnectionString, $"{count}"], count, database, stopped);
                await scenarios.RunAsync();
            }
        }
    }

    /// <summary>
    /// Builds the Wolverine instance outside the repository, whose build settings do not apply to it.
    /// </summary>
    /// <returns>The path of the program.</returns>
    private static async Task<string> BuildWolverineAsync(string folder, CancellationToken stopped)
    {
        const string name = "wolverine-instance";
        string source = Path.Combine(folder, $"{name}.cs"), output = Path.Combine(folder, name);
        File.Copy(ExternalClientDriver.SourceOf($"{name}.cs"), source);
        using Process build = Process.Start(
            new ProcessStartInfo("dotnet", ["build", source, "-c", "Release", "-o", output]) { RedirectStandardOutput = true })!;
        string log = await build.StandardOutput.ReadToEndAsync(stopped);
        await build.WaitForExitAsync(stopped);
        return build.ExitCode == 0 ? Path.Combine(output, $"{name}.dll") : throw new InvalidOperationException($"{name}.cs could not be built:\n{log}");
    }
}
