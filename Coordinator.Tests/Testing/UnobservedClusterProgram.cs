using System.Diagnostics.Tracing;
using Coordinator.Testing;

namespace Coordinator.Tests.Testing;

/// <summary>A program that uses a test cluster. Its runtime configuration must disable event sources.</summary>
internal static class UnobservedClusterProgram
{
    public const string Name = "unobserved-cluster";
    public const string EventSourceSwitch = "System.Diagnostics.Tracing.EventSource.IsSupported";

    /// <param name="setting">Whether event sources appear to be "enabled" or "disabled".</param>
    public static async Task RunAsync(string setting)
    {
        // The runtime reads the switch only once, when it creates the first event source.
        using EventSource first = new(Name);
        AppContext.SetSwitch(EventSourceSwitch, setting == "enabled");
        Console.SetError(Console.Out);

        try
        {
            await using TestCluster cluster = new();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
            Console.WriteLine($"Advanced to {cluster.Time.GetUtcNow().TimeOfDay}.");
        }
        catch (NotSupportedException e)
        {
            Console.WriteLine(e.Message);
        }
    }
}
