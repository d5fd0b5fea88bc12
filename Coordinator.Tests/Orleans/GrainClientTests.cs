using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Contracts.Orleans;
using Coordinator.Grains.Orleans;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests grains and Orleans clients that use Coordinator through grain calls, on two silos.</summary>
public sealed class GrainClientTests(PostgresServer server) : SiloScenario(server)
{
    protected override int Silos => 2;

    [Fact]
    public async Task Grains_on_all_silos_acquire_the_same_lock_one_at_a_time()
    {
        await ReadyAsync();
        Task<long>[] adding = [.. Enumerable.Range(0, 20).Select(i =>
            Running[i % 2].Grains.GetGrain<IOrderGrain>($"order {i}").AddUnderLockAsync("sum"))];
        long[] sums = await Task.WhenAll(adding).WaitAsync(WaitTimeout);
        Assert.Equal(Enumerable.Range(1, 20).Select(sum => (long)sum), sums.Order());
    }

    [Fact]
    public async Task A_grain_can_acquire_a_lease_be_denied_a_held_lease_and_campaign()
    {
        await ReadyAsync();
        IOrderGrain first = Running[0].Grains.GetGrain<IOrderGrain>("first");
        IOrderGrain second = Running[1].Grains.GetGrain<IOrderGrain>("second");
        Assert.True(await first.TryLeaseAsync("job").WaitAsync(WaitTimeout));
        Assert.False(await second.TryLeaseAsync("job").WaitAsync(WaitTimeout));
        Assert.Equal("me", await second.CampaignAsync("election", "me").WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task An_Orleans_client_holds_locks_and_watches_configuration()
    {
        await ReadyAsync();
        using IHost host = await StartClientAsync();
        CoordinatorClient client = host.Services.GetRequiredService<CoordinatorClient>();
        Assert.Same(client, host.Services.GetRequiredService<IClusterClient>().GetCoordinator());
        await using LockHandle held = await client.Locks.AcquireAsync("from/outside").WaitAsync(WaitTimeout);
        Assert.Null(await Running[1].Grains.GetCoordinator().Locks.TryAcquireAsync("from/outside").WaitAsync(WaitTimeout));

        using var stopping = new CancellationTokenSource(WaitTimeout);
        CoordinatorConfiguration elsewhere = Running[1].Grains.GetCoordinator().Configuration;
        ConfigRevision old = await elsewhere.PutAsync("setting", "old", cancellationToken: stopping.Token);
        await using IAsyncEnumerator<ConfigUpdate> updates = client.Configuration
            .WatchAsync("setting", new WatchOptions { FromRevision = old.Revision }, stopping.Token).GetAsyncEnumerator(stopping.Token);
        Assert.True(await updates.MoveNextAsync());
        ValueTask<bool> next = updates.MoveNextAsync();
        await elsewhere.PutAsync("setting", "new", cancellationToken: stopping.Token);
        Assert.True(await next);
        await host.StopAsync();
    }

    [Fact]
    public async Task A_one_megabyte_value_round_trips_through_grain_calls()
    {
        await ReadyAsync();
        byte[] value = new byte[1024 * 1024];
        new Random(1).NextBytes(value);
        CoordinatorConfiguration configuration = Running[0].Grains.GetCoordinator().Configuration;
        await configuration.PutAsync("large", value).WaitAsync(WaitTimeout);
        ConfigEntry? read = await Running[1].Grains.GetCoordinator().Configuration.GetAsync("large").WaitAsync(WaitTimeout);
        Assert.Equal(value, read!.Value.ToArray());
    }

    [Fact]
    public async Task A_connection_grain_fails_if_a_message_number_is_skipped()
    {
        IConnectionGrain connection = Running[0].Grains.GetGrain<IConnectionGrain>(Guid.NewGuid());
        await Assert.ThrowsAsync<InvalidOperationException>(() => connection.SendAsync(1, [1]));
        await Assert.ThrowsAsync<InvalidOperationException>(() => connection.ReceiveAsync(3));
    }

    [Fact]
    public async Task Disposing_a_client_releases_its_locks()
    {
        await ReadyAsync();
        CoordinatorClient other = Running[1].Grains.CreateCoordinator(new CoordinatorClientOptions());
        LockHandle left = await other.Locks.AcquireAsync("left").WaitAsync(WaitTimeout);
        CoordinatorLocks locks = Running[0].Grains.GetCoordinator().Locks;
        Assert.Null(await locks.TryAcquireAsync("left").WaitAsync(WaitTimeout));
        Assert.True(left.IsHeld);
        await other.DisposeAsync();
        await using LockHandle held = await locks.AcquireAsync("left").WaitAsync(WaitTimeout);
    }

    [Fact]
    public async Task A_stopping_Orleans_client_releases_the_locks_acquired_through_either_grain_factory()
    {
        await ReadyAsync();
        using IHost host = await StartClientAsync();
        await host.Services.GetRequiredService<IGrainFactory>().GetCoordinator().Locks.AcquireAsync("one").WaitAsync(WaitTimeout);
        await host.Services.GetRequiredService<IClusterClient>().GetCoordinator().Locks.AcquireAsync("other").WaitAsync(WaitTimeout);

        await host.StopAsync();

        CoordinatorLocks locks = Running[0].Grains.GetCoordinator().Locks;
        Assert.NotNull(await locks.TryAcquireAsync("one").WaitAsync(WaitTimeout));
        Assert.NotNull(await locks.TryAcquireAsync("other").WaitAsync(WaitTimeout));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_Coordinator_client_that_outlives_its_Orleans_client_times_out_harmlessly()
    {
        await ReadyAsync();
        IHost host = await StartClientAsync();
        await using CoordinatorClient client = host.Services.GetRequiredService<IClusterClient>().CreateCoordinator(
            new CoordinatorClientOptions { RequestTimeout = TimeSpan.FromSeconds(1) });
        // Use a new lock name for each attempt, because the lock of a timed-out attempt may still be held for a while.
        int tries = 0;
        await UntilAsync(async () => await client.Locks.TryAcquireAsync($"{++tries}") is not null, "the client holds a lock");
        await host.StopAsync();
        host.Dispose();

        await Assert.ThrowsAsync<CoordinatorTimeoutException>(() => client.Configuration.GetAsync("k").WaitAsync(WaitTimeout));
    }

    private async Task<IHost> StartClientAsync()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleansClient(client =>
        {
            client.Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = "test");
            client.UseAdoNetClustering(clustering =>
            {
                clustering.Invariant = OrleansTables.Invariant;
                clustering.ConnectionString = OrleansTables.ConnectionString(Options().ConnectionString);
            });
            client.UseCoordinator();
        });
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }
}
