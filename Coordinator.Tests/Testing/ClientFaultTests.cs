using Coordinator.Client;
using Coordinator.Testing;

namespace Coordinator.Tests.Testing;

/// <summary>Tests the client faults that the test kit can inject: pauses, disconnections and lost responses.</summary>
public sealed class ClientFaultTests
{
    private static readonly TimeSpan OverTtl = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Paused_holder_loses_the_lock_and_detects_the_loss_when_it_resumes()
    {
        await using TestCluster cluster = new();
        CoordinatorClient worker = cluster.CreateClient("worker");
        CoordinatorClient other = cluster.CreateClient("other");
        TestFence store = new();
        LockHandle held = await worker.Locks.AcquireAsync("orders/42");
        CancellationToken lost = held.LostToken;
        int reported = 0;
        lost.Register(() => reported++);
        Assert.True(store.Admits(held));

        cluster.PauseHolder(held);
        Task<LockHandle> waiting = other.Locks.AcquireAsync("orders/42");
        await cluster.AdvanceAsync(OverTtl);
        LockHandle next = await waiting;

        Assert.True(next.FencingToken > held.FencingToken);
        Assert.True(store.Admits(next));
        // The paused client still believes that it holds the lock.
        Assert.True(held.IsHeld);
        Assert.False(store.Admits(held));
        Assert.Equal(0, reported);

        await cluster.ResumeHolderAsync(held);
        Assert.True(lost.IsCancellationRequested);
        Assert.Equal(1, reported);
        Assert.False(held.IsHeld);
        Assert.Throws<OperationCanceledException>(held.ThrowIfLost);
        Assert.True(next.IsHeld);
    }

    [Fact]
    public async Task Disposing_an_expired_lock_handle_of_a_disconnected_client_does_not_require_advancing_time()
    {
        await using TestCluster cluster = new();
        CoordinatorClient worker = cluster.CreateClient("worker");
        LockHandle held = await worker.Locks.AcquireAsync("orders/42", new AcquireOptions { MaxHold = TimeSpan.FromSeconds(2) });
        cluster.Disconnect(worker);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(3));
        Assert.False(held.IsHeld);

        await held.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1));
    }

    [Fact]
    public async Task Fence_accepts_semaphore_holders_in_any_order_until_a_later_holder_writes()
    {
        await using TestCluster cluster = new();
        TestFence store = new();
        SemaphoreHandle first = await cluster.CreateClient("first").Semaphores.AcquireAsync("jobs", 2);
        SemaphoreHandle second = await cluster.CreateClient("second").Semaphores.AcquireAsync("jobs", 2);

        Assert.True(store.Admits(second));
        Assert.True(store.Admits(first));
        await first.ReleaseAsync();
        await second.ReleaseAsync();
        Assert.True(store.Admits(await cluster.CreateClient("next").Semaphores.AcquireAsync("jobs", 2)));
        Assert.False(store.Admits(second));
    }

    [Fact]
    public async Task A_paused_client_resumes_application_code_before_reporting_the_lost_lock()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        TimeProvider time = cluster.TimeOf(client);
        LockHandle held = await client.Locks.AcquireAsync("a");
        List<string> done = [];
        held.LostToken.Register(() => done.Add("hears"));
        Task working = WorkAsync();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        cluster.Pause(client);
        await cluster.AdvanceAsync(OverTtl);
        Assert.Empty(done);

        await cluster.ResumeAsync(client);
        Assert.Equal(["writes", "hears"], done);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => working);

        async Task WorkAsync()
        {
            await Task.Delay(TimeSpan.FromSeconds(5), time, held.LostToken);
            done.Add("writes");
            held.ThrowIfLost();
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_exceptions_of_a_lost_handle_name_a_pause_only_if_the_client_was_paused(bool isPaused)
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        LockHandle held = await client.Locks.AcquireAsync("a");
        LeaseHandle lease = await client.Leases.AcquireAsync("b", "worker", TimeSpan.FromSeconds(10));
        Task working = held.RunAsync(lost => Task.Delay(Timeout.Infinite, lost));

        if (isPaused)
            cluster.Pause(client);
        else
            cluster.Disconnect(client);
        await cluster.AdvanceAsync(OverTtl);
        if (isPaused)
            await cluster.ResumeAsync(client);

        Exception[] ofLock =
        [
            await Assert.ThrowsAsync<LockLostException>(() => working),
            await Assert.ThrowsAsync<LockLostException>(() => held.RunAsync(_ => Task.CompletedTask)),
            Assert.Throws<OperationCanceledException>(held.ThrowIfLost),
        ];
        Assert.All(ofLock, e => Assert.Equal(isPaused, e.Message.Contains("increase the SessionTtl option", StringComparison.Ordinal)));
        Assert.Equal(isPaused, Assert.Throws<OperationCanceledException>(lease.ThrowIfLost).Message.Contains("was paused", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Short_pause_does_not_lose_the_lock()
    {
        await using TestCluster cluster = new();
        CoordinatorClient worker = cluster.CreateClient();
        LockHandle held = await worker.Locks.AcquireAsync("a");
        cluster.Pause(worker);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
        await cluster.ResumeAsync(worker);
        await cluster.AdvanceAsync(OverTtl);
        Assert.True(held.IsHeld);
        Assert.Null(await cluster.CreateClient().Locks.TryAcquireAsync("a"));
    }

    [Fact]
    public async Task Disconnected_holder_detects_the_loss_before_another_client_gets_the_lock()
    {
        await using TestCluster cluster = new();
        CoordinatorClient worker = cluster.CreateClient();
        LockHandle held = await worker.Locks.AcquireAsync("a");
        DateTimeOffset? lostAt = null;
        held.LostToken.Register(() => lostAt = cluster.Time.GetUtcNow());
        Task<DateTimeOffset> granted = GrantedAsync(cluster.CreateClient());

        cluster.Disconnect(worker);
        await cluster.AdvanceAsync(OverTtl);
        Assert.True(lostAt < await granted);

        cluster.Reconnect(worker);
        Task<LockHandle> again = worker.Locks.AcquireAsync("b");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
        Assert.NotEqual(held.SessionId, (await again).SessionId);

        async Task<DateTimeOffset> GrantedAsync(CoordinatorClient other)
        {
            await other.Locks.AcquireAsync("a");
            return cluster.Time.GetUtcNow();
        }
    }

    [Fact]
    public async Task Command_whose_response_is_lost_is_applied_once()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        await client.Configuration.PutAsync("count", "1");
        cluster.DropResponses(2);
        ConfigRevision put = await WithTimeAsync(cluster, client.Configuration.PutAsync("count", "2"));
        Assert.Equal(2, put.Version);

        cluster.DropResponses();
        LockHandle held = await WithTimeAsync(cluster, client.Locks.AcquireAsync("a"));
        Assert.Equal(held.FencingToken, Assert.Single((await client.Locks.DescribeAsync("a"))!.Holders).FencingToken);
        cluster.DropResponses();
        await WithTimeAsync(cluster, client.Elections.CampaignAsync("e", "me"));
        Assert.Equal("me", (await client.Elections.GetLeaderAsync("e"))!.Value);
    }

    [Fact]
    public async Task Disposing_paused_and_disconnected_clients_does_not_require_advancing_time()
    {
        await using TestCluster cluster = new();
        await using CoordinatorClient paused = cluster.CreateClient();
        await using CoordinatorClient cutOff = cluster.CreateClient();
        await using CoordinatorSession session = await cutOff.Sessions.CreateAsync();
        await using LockHandle one = await paused.Locks.AcquireAsync("a");
        await using LockHandle other = await cutOff.Locks.AcquireAsync("b");
        await using LeaseHandle lease = await paused.Leases.AcquireAsync("c", "me", OverTtl);
        cluster.PauseHolder(one);
        cluster.Disconnect(cutOff);
        Assert.True(one.IsHeld && other.IsHeld && lease.IsHeld);
    }

    [Fact]
    public async Task Lease_of_a_paused_owner_can_be_acquired_by_another_client()
    {
        await using TestCluster cluster = new();
        LeaseHandle held = await cluster.CreateClient().Leases.AcquireAsync("job", "one", TimeSpan.FromSeconds(10));
        await cluster.AdvanceAsync(OverTtl);
        Assert.True(held.IsHeld);

        cluster.PauseHolder(held);
        await cluster.AdvanceAsync(OverTtl);
        LeaseHandle next = await cluster.CreateClient().Leases.AcquireAsync("job", "two", TimeSpan.FromSeconds(10));
        Assert.True(next.FencingToken > held.FencingToken);
        await cluster.ResumeHolderAsync(held);
        Assert.False(held.IsHeld);
    }

    [Fact]
    public async Task Handle_or_client_of_another_cluster_is_rejected()
    {
        await using TestCluster one = new();
        await using TestCluster other = new();
        LockHandle held = await one.CreateClient().Locks.AcquireAsync("a");
        Assert.Contains(nameof(TestCluster.CreateClient), Assert.Throws<ArgumentException>(() => other.PauseHolder(held)).Message, StringComparison.Ordinal);
        await using CoordinatorClient real = new("http://127.0.0.1:1");
        Assert.Throws<ArgumentException>(() => one.Pause(real));
    }

    /// <summary>Advances time far enough for the call to complete or time out.</summary>
    private static async Task<T> WithTimeAsync<T>(TestCluster cluster, Task<T> call)
    {
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        return await call;
    }
}
