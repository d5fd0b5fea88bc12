using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix.Clusters;

/// <summary>The operations that standalone servers and application instances have in common.</summary>
internal abstract class CoordinatorTestClusterBase(FailureMatrixTopology deployment, FailureMatrixOptions options, HttpMessageHandler handler)
    : TestMachineCluster(deployment, options, handler)
{
    private readonly ConcurrentDictionary<TestMachine, string> _binaries = [];

    public abstract string UrlOf(TestMachine server);

    /// <summary>Returns the default options of a client that tries the given server first.</summary>
    public virtual CoordinatorClientOptions ClientOptions(TestMachine server) => new() { Endpoints = [.. StartingAt(server).Select(UrlOf)] };

    public override Task<JsonNode?> StatusAsync(TestMachine server) => RequestAsync($"{UrlOf(server)}/v1/status");

    /// <summary>Returns the problems that a server reports to an operator.</summary>
    public virtual async Task<string[]> ProblemsAsync(TestMachine server)
    {
        JsonNode? status = await StatusAsync(server);
        Log("status", $"{server.Name}: {status?.ToJsonString()}");
        return [.. StatusResponseReader.Problems(status)];
    }

    /// <summary>Selects the build for the next start of a server.</summary>
    public void Install(TestMachine server, string binaries) => _binaries[server] = binaries;

    /// <summary>Repeats an idempotent operator request until it succeeds.</summary>
    public Task AdministerAsync(TestMachine server, string path, string body) =>
        Poll.RequireAsync(async () => await RequestAsync(UrlOf(server) + path, body) is not null, Options.HealTimeout, $"POST {path} succeeds");

    protected string BinariesOf(TestMachine server) => _binaries.GetValueOrDefault(server, Options.Binaries);

    protected override TestMachine? LeaderIfHealthy(JsonNode?[] statuses) =>
        statuses.Zip(Servers.Select(server => server.Name), StatusResponseReader.LeaderIfHealthy).Distinct().ToArray() is [{ } leader]
            ? Array.Find(Servers, server => server.Name == leader)
            : null;
}
