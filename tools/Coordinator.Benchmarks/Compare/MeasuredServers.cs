using Coordinator.Benchmarks.Security;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Three new servers, and the long-lived clients that the rows of a comparison share.</summary>
internal sealed class MeasuredServers(SiloCluster silos, CoordinatorClient[] clients, string host) : IAsyncDisposable
{
    public CoordinatorBenchmarkTarget Target { get; } = new(silos, host) { SharedClients = clients };

    /// <param name="build">Another build of this program, or null for this build.</param>
    public static async Task<MeasuredServers> StartAsync(string host, string? build, CancellationToken stopped)
    {
        SiloCluster silos = await SiloCluster.StartAsync(isOrleans: host == "orleans", BenchmarkSecurityOptions.None, build, stopped);
        try
        {
            // The leader's address comes first, and the clients start on a follower.
            string[] endpoints = [.. Enumerable.Reverse(await silos.AddressesAsync(stopped))];
            CoordinatorClientOptions client = new() { Endpoints = endpoints, RequestTimeout = CoordinatorBenchmarkTarget.WaitTimeout };
            return new MeasuredServers(silos, [.. Enumerable.Range(0, BenchmarkCase.MaxConnections).Select(_ => new CoordinatorClient(client))], host);
        }
        catch
        {
            await silos.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await using (silos)
            await new ParallelDisposal(clients).DisposeAsync();
    }
}
