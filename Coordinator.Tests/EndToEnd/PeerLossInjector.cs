using System.Net;
using System.Text.Json;
using Coordinator.Client;
using Coordinator.Tests.Peers;
using Npgsql;
using ErrorCode = Coordinator.Contracts.ErrorCode;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Simulates the loss of Raft peers in a running cluster and replaces them. A server whose database was deleted does
/// not rejoin as its old peer. That server forwards requests to the other servers until it has a new peer.
/// </summary>
internal sealed class PeerLossInjector(RunningCluster cluster, CoordinatorClient client) : ISeparateDatabasePeers
{
    private static readonly HttpClient Http = new();

    private readonly Dictionary<long, int> _lost = [];

    /// <summary>
    /// Adds a peer. Retries while the previous membership change is still in progress or the leader is not yet
    /// connected to the new peer's server.
    /// </summary>
    public static async Task<long> AddAsync(CoordinatorClient client, Guid nonce, string? silo = null, long? replaces = null)
    {
        long added = 0;
        await UntilAsync(
            async () =>
            {
                try
                {
                    added = await client.Cluster.AddPeerAsync(silo: silo, replaces: replaces, nonce: nonce);
                }
                catch (CoordinatorException rejected) when (rejected.Code is ErrorCode.PeerChangeInProgress or ErrorCode.SiloUnreachable)
                {
                    return false;
                }
                return true;
            },
            $"a peer is added on silo {silo} in the place of {replaces}");
        return added;
    }

    /// <summary>
    /// Deletes the data directory of the server that currently leads, and returns the id of the lost peer.
    /// </summary>
    public async Task<long> LoseAsync()
    {
        int silo = await cluster.LeaderAsync();
        long peer = await PeerOfAsync(silo);
        _lost[peer] = silo;
        await cluster.Silo(silo).StopAsync();
        Directory.Delete(cluster.Home(silo).DataFolder, recursive: true);
        SiloProcess returned = cluster.Start(silo);
        await returned.WroteAsync("has lost its peer");
        if (_lost.Count == 1)
        {
            // The peer stays lost after another restart.
            await returned.StopAsync();
            await cluster.Start(silo).WroteAsync("has lost its peer");
        }
        await CheckLostAsync(silo, peer);
        return peer;
    }

    public Task<long> ReplaceAsync(long lost, Guid nonce) => AddAsync(client, nonce, replaces: lost);

    public async Task<long> ReplacedAsync(long lost)
    {
        await cluster.AwaitVotersAsync(3, 1, [.. RunningCluster.All.Select(RunningCluster.IdOf)]);
        return await PeerOfAsync(_lost[lost]);
    }

    public Task PutAsync(string value) => client.Configuration.PutAsync("kept", value);

    public async Task<string?> GetAsync() => (await client.Configuration.GetAsync("kept"))?.GetString();

    private async Task<long> PeerOfAsync(int silo) =>
        (await client.Cluster.DescribeAsync()).Peers.Single(peer => peer.Silo == RunningCluster.IdOf(silo)).PeerId;

    private async Task CheckLostAsync(int silo, long peer)
    {
        JsonElement status = await cluster.StatusAsync(silo);
        Assert.Contains("is lost", status.GetProperty("notice").GetString(), StringComparison.Ordinal);
        await using NpgsqlConnection connection = await cluster.Home(silo).ConnectAsync();
        await using var count = new NpgsqlCommand(
            "SELECT (SELECT count(*) FROM coordinator.peer) + (SELECT count(*) FROM coordinator.cluster)", connection);
        Assert.Equal(0L, await count.ExecuteScalarAsync());
        JsonElement lost = default;
        await UntilAsync(
            async () =>
            {
                lost = RunningCluster.Peers(await cluster.StatusAsync((silo + 1) % 3)).Single(one => one.GetProperty("peer").GetInt64() == peer);
                return lost.GetProperty("state").GetString() == "lost";
            },
            "another server reports the peer as lost");
        Assert.Contains("Replace the peer", lost.GetProperty("detail").GetString(), StringComparison.Ordinal);

        await using CoordinatorClient through = cluster.Client(silo);
        await through.Configuration.PutAsync("through", $"silo {silo}");
        Assert.Equal($"silo {silo}", (await client.Configuration.GetAsync("through"))?.GetString());
        GroupInfo group = await through.Cluster.DescribeAsync();
        Assert.True(group is { Revision: > 0, FeatureLevel: > 0 }, $"The server has no information about the group: {group}.");
        using HttpResponseMessage unsaved = await Http.GetAsync(cluster.Urls[silo] + "/v1/groups/0/snapshot");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, unsaved.StatusCode);
        Assert.Contains("group 0 because it has no store of that group", await unsaved.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }
}
