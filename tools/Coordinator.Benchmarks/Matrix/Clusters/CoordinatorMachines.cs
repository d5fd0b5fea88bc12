using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix.Clusters;

/// <summary>The operations that standalone servers and application instances have in common.</summary>
internal abstract class CoordinatorMachines(Deployment deployment, MatrixOptions options, HttpMessageHandler handler)
    : MachineCluster(deployment, options, handler)
{
    private readonly ConcurrentDictionary<Machine, string> _binaries = [];

    public abstract string UrlOf(Machine server);

    /// <summary>Returns the default options of a client that tries the given server first.</summary>
    public virtual CoordinatorClientOptions ClientOptions(Machine server) => new() { Endpoints = [.. StartingAt(server).Select(UrlOf)] };

    public override Task<JsonNode?> StatusAsync(Machine server) => RequestAsync($"{UrlOf(server)}/v1/status");

    /// <summary>Returns the problems that a server reports to an operator.</summary>
    public virtual async Task<string[]> ProblemsAsync(Machine server)
    {
        JsonNode? status = await StatusAsync(server);
        Log("status", $"{server.Name}: {status?.ToJsonString()}");
        return [.. StatusReader.Problems(status)];
    }

    /// <summary>Selects the build for the next start of a server.</summary>
    public void Install(Machine server, string binaries) => _binaries[server] = binaries;

    /// <summary>Repeats an idempotent operator request until it succeeds.</summary>
    public Task AdministerAsync(Machine server, string path, string body) =>
        Poll.RequireAsync(async () => await RequestAsync(UrlOf(server) + path, body) is not null, Options.HealTimeout, $"POST {path} succeeds");

    protected string BinariesOf(Machine server) => _binaries.GetValueOrDefault(server, Options.Binaries);

    protected override Machine? LeaderIfHealthy(JsonNode?[] statuses) =>
        statuses.Zip(Servers.Select(server => server.Name), StatusReader.LeaderIfHealthy).Distinct().ToArray() is [{ } leader]
            ? Array.Find(Servers, server => server.Name == leader)
            : null;
}
