using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests a cluster of four silos and three peers, in which one silo hosts no peer.</summary>
public sealed class SiloWithoutPeerTests(PostgresServer server) : SiloScenario(server)
{
    protected override int Silos => 4;

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_silo_without_a_peer_serves_requests_and_watches_under_every_leader()
    {
        await UntilAsync(
            () => Task.FromResult(Running.Count(silo => silo.Group.Peers.Count == 1) == 3 && Running.All(silo => silo.Group.AllRun)),
            "three silos have a peer");
        TestSilo without = Running.Single(silo => silo.Group.Peers.Count == 0);
        CoordinatorClient client = without.Grains.GetCoordinator();
        using var stopping = new CancellationTokenSource(WaitTimeout);
        ConfigRevision before = await client.Configuration.PutAsync("setting", "before", cancellationToken: stopping.Token);
        await using IAsyncEnumerator<ConfigUpdate> updates = client.Configuration
            .WatchAsync("setting", new WatchOptions { FromRevision = before.Revision }, stopping.Token).GetAsyncEnumerator(stopping.Token);
        Assert.Equal("before", await NextAsync(updates));
        foreach (long leader in (long[])[1, 2, 3])
        {
            Assert.Equal(leader, (await client.Cluster.TransferLeadershipAsync(leader).WaitAsync(WaitTimeout)).LeaderPeerId);
            await client.Configuration.PutAsync("setting", $"{leader} leads", cancellationToken: stopping.Token);
            Assert.Equal($"{leader} leads", await NextAsync(updates));
        }
        await LargeRevisionAsync(client, stopping.Token);
        Assert.Empty(without.Group.Peers);
    }

    /// <summary>
    /// Watches a revision that is too large for one response between silos when the previous values are included.
    /// </summary>
    private static async Task LargeRevisionAsync(CoordinatorClient client, CancellationToken stopping)
    {
        const int Keys = 12;
        byte[] value = new byte[1_000_000];
        ConfigRevision last = default;
        for (int i = 0; i < Keys; i++)
            last = await client.Configuration.PutAsync($"large/{i:00}", value, cancellationToken: stopping);
        await client.Configuration.Transaction().Then(Step.DeletePrefix("large/")).ExecuteAsync(stopping);
        await using IAsyncEnumerator<ConfigUpdate> updates = client.Configuration
            .WatchPrefixAsync("large/", new WatchOptions { FromRevision = last.Revision + 1, WithPrevious = true }, stopping).GetAsyncEnumerator(stopping);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal(Enumerable.Range(0, Keys).Select(i => $"large/{i:00}"), updates.Current.Changes.Select(change => change.Key));
        Assert.All(updates.Current.Changes, change => Assert.Equal(value.Length, change.Previous?.Value.Length));
    }

    private static async Task<string?> NextAsync(IAsyncEnumerator<ConfigUpdate> updates)
    {
        Assert.True(await updates.MoveNextAsync());
        return Assert.Single(updates.Current.Changes).Entry?.GetString();
    }
}
