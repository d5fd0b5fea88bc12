using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Coordinator.Tests.Testing;

/// <summary>Starts a test cluster in a process whose thread pool reports no work items.</summary>
[Trait("Category", "Processes")]
public sealed class ThreadPoolSelfCheckTests
{
    [Fact]
    public async Task A_cluster_warns_and_continues_if_the_project_disables_event_sources()
    {
        string output = await RunWithoutEventsAsync("disabled");

        Assert.Contains("Set the property EventSourceSupport to true", output, StringComparison.Ordinal);
        Assert.Contains("Advanced to 00:00:05.", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cluster_fails_to_start_if_the_runtime_reports_no_work_items()
    {
        string output = await RunWithoutEventsAsync("enabled");

        Assert.Contains($"cannot observe pending work because the thread pool of .NET {Environment.Version}", output, StringComparison.Ordinal);
        Assert.DoesNotContain("Advanced", output, StringComparison.Ordinal);
    }

    private static async Task<string> RunWithoutEventsAsync(string setting)
    {
        string tests = typeof(ThreadPoolSelfCheckTests).Assembly.Location;
        JsonNode configuration = JsonNode.Parse(await File.ReadAllTextAsync(Path.ChangeExtension(tests, "runtimeconfig.json")))!;
        configuration["runtimeOptions"]!["configProperties"]![UnobservedClusterProgram.EventSourceSwitch] = false;
        string file = Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid():N}.runtimeconfig.json");
        await File.WriteAllTextAsync(file, configuration.ToJsonString());

        string[] arguments = ["exec", "--runtimeconfig", file, tests, UnobservedClusterProgram.Name, setting];
        using Process program = Process.Start(new ProcessStartInfo("dotnet", arguments) { RedirectStandardOutput = true })!;
        try
        {
            return await program.StandardOutput.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(2));
        }
        finally
        {
            program.Kill();
            File.Delete(file);
        }
    }
}
