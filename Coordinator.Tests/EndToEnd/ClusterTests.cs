using System.Net;
using Coordinator.Client;
using Coordinator.Installation.Postgres;
using Npgsql;
using Xunit.Abstractions;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Tests that share one cluster. Each test must leave servers a, b and c with one running peer each. It may leave
/// additional servers.
/// </summary>
[Collection(ClusterProcessCollection.Name)]
[Trait("Category", "Processes")]
public sealed partial class ClusterTests(RunningCluster cluster, ITestOutputHelper output)
    : ServingSilosScenario(output), IClassFixture<RunningCluster>
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    protected override string LossesVariable => "COORDINATOR_CLUSTER_KILLS";

    [Fact]
    public async Task Three_empty_databases_bootstrap_one_cluster() =>
        Assert.Single((await Task.WhenAll(RunningCluster.All.Select(ClusterIdAsync))).Distinct());

    [Fact]
    public async Task A_waiter_on_one_server_gets_a_lock_that_is_released_through_another_server()
    {
        await using CoordinatorClient first = cluster.Client(0);
        await using CoordinatorClient second = cluster.Client(1);
        await using CoordinatorClient third = cluster.Client(2);
        LockHandle held = await first.Locks.AcquireAsync("shared/between/silos");
        Task<LockHandle> waiting = second.Locks.AcquireAsync("shared/between/silos", Timeout.InfiniteTimeSpan);
        Task<LockHandle> last = third.Locks.AcquireAsync("shared/between/silos", Timeout.InfiniteTimeSpan);
        Assert.Null(await third.Locks.TryAcquireAsync("shared/between/silos", TimeSpan.FromMilliseconds(300)));
        await held.DisposeAsync();
        Task<LockHandle> next = await Task.WhenAny(waiting, last).WaitAsync(WaitTimeout);
        LockHandle granted = await next;
        Assert.True(granted.FencingToken > held.FencingToken);
        await granted.DisposeAsync();
        await using LockHandle afterwards = await (next == waiting ? last : waiting).WaitAsync(WaitTimeout);
        Assert.True(afterwards.FencingToken > granted.FencingToken);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Another_server_takes_over_when_the_leader_shuts_down_gracefully()
    {
        int leader = await cluster.LeaderAsync();
        int other = (leader + 1) % 3;
        await using CoordinatorClient client = cluster.Client(other);
        await client.Configuration.PutAsync("handover", "before");
        await cluster.Silo(leader).StopAsync();
        Assert.Equal("before", (await client.Configuration.GetAsync("handover"))?.GetString());
        Assert.NotEqual(leader, await cluster.LeaderAsync(other));
        cluster.Start(leader);
        await cluster.AwaitAllAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_cluster_keeps_serving_requests_when_the_PostgreSQL_of_one_peer_is_killed()
    {
        int leader = await cluster.LeaderAsync();
        await using CoordinatorClient client = cluster.Client();
        await client.Configuration.PutAsync("database", "before");
        using (Postmaster postmaster = cluster.Home(leader).FindPostmaster()!)
            postmaster.Kill();
        await client.Configuration.PutAsync("database", "after");
        await using CoordinatorClient direct = cluster.Client((leader + 1) % 3);
        Assert.Equal("after", (await direct.Configuration.GetAsync("database"))?.GetString());
        await cluster.AwaitAllAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_second_process_with_the_id_of_a_live_server_is_rejected_and_exits()
    {
        using TestSiloFolder home = new();
        await using SiloProcess second = await cluster.StartAsAsync(1, home, "a secret that only this test knows");
        Assert.Equal(7, await second.ExitAsync());
        Assert.Contains("process is already running as server b", second.Output, StringComparison.Ordinal);
        await cluster.AwaitAllAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_server_with_the_wrong_secret_is_rejected_by_all_servers_and_never_becomes_ready()
    {
        using TestSiloFolder home = new();
        await using SiloProcess stranger = await cluster.StartAsAsync(0, home, "a secret that is not the cluster's");
        await stranger.WroteAsync("WrongSecret");
        await stranger.WroteAsync("Waiting for: b, c");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await stranger.GetStatusAsync("/health/ready"));
        await stranger.StopAsync();
    }

    protected override CoordinatorClient Connect(params int[] silos) => cluster.Client(silos);

    protected override string UrlOf(int silo) => cluster.Urls[silo];

    private protected override async Task<LostLeader> FindLeaderAsync()
    {
        int leader = await cluster.LeaderAsync();
        return new LostLeader(leader, cluster.Silo(leader), () => Task.CompletedTask, async () =>
        {
            cluster.Start(leader);
            await cluster.AwaitAllAsync();
            return true;
        });
    }

    private async Task<string> ClusterIdAsync(int silo)
    {
        await using NpgsqlConnection connection = await cluster.Home(silo).ConnectAsync();
        await using var command = new NpgsqlCommand("SELECT cluster_id::text FROM coordinator.cluster", connection);
        return (string)(await command.ExecuteScalarAsync())!;
    }
}
