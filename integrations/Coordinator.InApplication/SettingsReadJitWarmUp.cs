using Coordinator.Client;
using Coordinator.Client.Telemetry;
using Coordinator.Configuration.Provider;
using Coordinator.Replica.State;
using Coordinator.Server.Instances;
using Coordinator.Server.Instances.Tools;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.InApplication;

/// <summary>
/// Reads the settings of an empty state on a second core, while a starting application reads its database. The code
/// that serves the real settings is then already compiled.
/// </summary>
/// <remarks>Invariant: the warm-up uses no database, no network and none of the application's options.</remarks>
internal static class SettingsReadJitWarmUp
{
    /// <summary>The read cannot be unavailable, so only a paused process could reach this timeout.</summary>
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromHours(1);

    private static readonly Lazy<Task> Running = new(() => Environment.ProcessorCount > 1 ? Task.Run(ReadAsync) : Task.CompletedTask);

    /// <summary>Starts the warm-up, unless it has been started before.</summary>
    public static Task RunAsync() => Running.Value;

    private static async Task ReadAsync()
    {
        RequestTracing.Suppress();
        ReadOnlyStateGateway[] groups = [new(CoordinationState.CreateBlank(Guid.Empty, group: 0))];
        CoordinatorClientOptions options = new() { RequestTimeout = RequestTimeout };
        InApplicationClusterAccessor.Connect(options, _ => Task.FromResult(
            InProcessConnection.Open(groups, new HttpInterfaceOptions(), Guid.Empty, NullLogger.Instance, CancellationToken.None)));

        using CoordinatorClient client = new(options);
        await client.Configuration.SnapshotAsync("");
    }
}
