using System.Diagnostics;
using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Tests.Guarantees;
using Xunit.Abstractions;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Runs a selection of the failure matrix. No guarantee may be violated, no server may exit, and every healthy client
/// must keep its lock and be served while the failure lasts.
/// </summary>
[Collection(AvailabilityRuns.Name)]
[Trait("Category", "Availability")]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class FailureMatrixTests(ITestOutputHelper output)
{
    private const int SafetyViolation = 3, LostLock = 4;

    [FactWithMachines]
    [Trait("Category", "Extended")]
    public Task The_Orleans_host_serves_with_a_cut_link_and_restarts_without_its_first_machine() =>
        RunAsync("orleans", "link-cut", "power-loss:a", "--tls", "true");

    [FactWithMachines]
    [Trait("Category", "Extended")]
    public Task The_cluster_host_serves_while_its_leader_receives_nothing() => RunAsync("cluster", "inbound-cut");

    [FactWithMachines]
    public Task Another_instance_takes_over_while_the_primary_instance_is_cut_from_the_database() => RunAsync("direct", "database-cut");

    private Task RunAsync(params string[] selection) => RunAsync(output, selection);

    /// <summary>Runs the failure matrix, and turns its exit code into the result of a test.</summary>
    internal static async Task RunAsync(ITestOutputHelper output, params string[] selection)
    {
        string[] arguments =
        [
            Path.Combine(SiloProcess.FolderOf("Coordinator.Benchmarks"), "Coordinator.Benchmarks.dll"), "matrix", .. selection,
            "--binaries", SiloProcess.ProgramFolder, "--limit", "120",
        ];
        using HealthyHolderAssert holders = new();
        using Process matrix = Process.Start(new ProcessStartInfo("dotnet", arguments) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        string report = string.Concat(await Task.WhenAll(matrix.StandardOutput.ReadToEndAsync(), matrix.StandardError.ReadToEndAsync()));
        await matrix.WaitForExitAsync();

        output.WriteLine(report);
        if (matrix.ExitCode == SafetyViolation)
            throw new SafetyViolationException(report);
        holders.Kept(matrix.ExitCode != LostLock, $"A healthy client lost its lock.\n{report}");
        Assert.True(matrix.ExitCode == 0, report);
    }
}
