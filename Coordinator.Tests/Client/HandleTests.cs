using System.Text.Json;
using Coordinator.Client;
using Coordinator.Testing;
using Microsoft.Extensions.Configuration;

namespace Coordinator.Tests.Client;

/// <summary>Tests the public handle classes against an in-process cluster.</summary>
public sealed class HandleTests
{
    [Fact]
    public async Task A_leader_that_hands_over_is_no_longer_the_leader()
    {
        await using TestCluster cluster = new();
        RecordedLog log = new();
        CoordinatorClient first = cluster.CreateClient("first", options => options.LoggerFactory = log);
        CoordinatorClient second = cluster.CreateClient("second");
        LeadershipHandle leads = await first.Elections.CampaignAsync("e", "first");
        Task<LeadershipHandle> campaign = second.Elections.CampaignAsync("e", "second");
        await cluster.AdvanceAsync(TimeSpan.Zero);
        CoordinatorException rejected = await Assert.ThrowsAsync<CoordinatorException>(() => leads.HandOverAsync(first.SessionId!.Value));
        Assert.Equal(ErrorCodes.CandidateNotFound, rejected.Code);
        Assert.True(leads.IsHeld);

        await leads.HandOverAsync(second.SessionId!.Value);

        Assert.True((await campaign).IsHeld);
        Assert.False(leads.IsHeld);
        Assert.True(leads.LostToken.IsCancellationRequested);
        Assert.DoesNotContain(log.Lines, line => line.Id == 4020);
        await leads.DisposeAsync();
        Assert.True((await campaign).IsHeld);
    }

    [Fact]
    public async Task Acquiring_a_lock_that_is_still_reserved_by_AtLeastFor_fails_with_the_remaining_time()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        AcquireOptions once = new() { Wait = TimeSpan.Zero, AtLeastFor = TimeSpan.FromMinutes(10) };
        await (await client.Locks.AcquireAsync("job", once)).DisposeAsync();

        LockNotAcquiredException late = await Assert.ThrowsAsync<LockNotAcquiredException>(() => cluster.CreateClient().Locks.AcquireAsync("job", once));

        Assert.Contains("unavailable for another 10 min", late.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<ArgumentException>(() => client.Semaphores.AcquireAsync("s", 3, options: once));
        await Assert.ThrowsAsync<ArgumentException>(() => client.ReaderWriterLocks.AcquireReadLockAsync("job", once));
    }

    [Fact]
    public async Task RunAsync_always_reports_a_lost_lock_as_LockLostException()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        await using LockHandle held = await client.Locks.AcquireAsync("a", CancellationToken.None);
        using CancellationTokenSource leaving = new();
        await held.RunAsync(_ => Task.CompletedTask);
        Task left = held.RunAsync(either => Task.Delay(Timeout.InfiniteTimeSpan, either), leaving.Token);
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left);

        InvalidOperationException form = new("A library's own.");
        LockLostException rejected = new("refused");
        Task working = held.RunAsync(lost => Task.Delay(Timeout.InfiniteTimeSpan, lost));
        Task checking = RunAfterLoss(held.ThrowIfLost), failing = RunAfterLoss(() => throw form), fenced = RunAfterLoss(() => throw rejected);
        await client.Locks.ForceReleaseAsync("a", "a test");
        await Assert.ThrowsAsync<LockLostException>(() => working);
        await Assert.ThrowsAsync<LockLostException>(() => checking);
        Assert.Same(form, (await Assert.ThrowsAsync<LockLostException>(() => failing)).InnerException);
        Assert.Same(rejected, await Assert.ThrowsAsync<LockLostException>(() => fenced));
        Assert.IsAssignableFrom<LockLostException>(new Coordinator.Fences.Npgsql.FenceRefusedException("refused"));

        Task RunAfterLoss(Action end) => held.RunAsync(async lost =>
        {
            await UntilCanceledAsync(lost);
            end();
        });
    }

    [Fact]
    public async Task RunAsync_throws_if_the_lock_was_lost_even_when_the_callback_returns_normally()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        await using LockHandle held = await client.Locks.AcquireAsync("a", CancellationToken.None);
        await using LeaseHandle lease = await client.Leases.AcquireAsync("l", "me", TimeSpan.FromSeconds(1), renews: false);
        Task underLock = held.RunAsync(UntilCanceledAsync), underLease = lease.RunAsync(UntilCanceledAsync);

        await client.Locks.ForceReleaseAsync("a", "a test");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));

        await Assert.ThrowsAsync<LockLostException>(() => underLock);
        await Assert.ThrowsAsync<LockLostException>(() => underLease);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task RunAsync_does_not_invoke_the_callback_on_a_lost_or_released_handle(bool isReleased)
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        await using LockHandle held = await client.Locks.AcquireAsync("a", new AcquireOptions { MaxHold = TimeSpan.FromSeconds(1) });
        await using LeaseHandle lease = await client.Leases.AcquireAsync("l", "me", TimeSpan.FromSeconds(1), renews: false);
        await (isReleased ? Task.WhenAll(held.ReleaseAsync(), lease.ReleaseAsync()) : cluster.AdvanceAsync(TimeSpan.FromSeconds(2)));
        int starts = 0;

        await Assert.ThrowsAsync<LockLostException>(() => held.RunAsync(_ => Task.FromResult(++starts)));
        await Assert.ThrowsAsync<LockLostException>(() => lease.RunAsync(_ => Task.FromResult(++starts)));

        Assert.Equal(0, starts);
    }

    [Fact]
    public async Task RunAsync_allows_the_callback_to_release_the_handle()
    {
        await using TestCluster cluster = new();
        await using LockHandle held = await cluster.CreateClient().Locks.AcquireAsync("a", CancellationToken.None);

        await held.RunAsync(held.ReleaseAsync);

        Assert.False(held.IsHeld);
    }

    [Fact]
    public async Task RunAsync_works_on_a_test_double_that_overrides_only_the_name_and_the_lost_token()
    {
        using CancellationTokenSource lost = new();
        HoldingHandle held = new StubHandle(lost.Token);

        await held.RunAsync(_ => Task.CompletedTask);
        await Assert.ThrowsAsync<LockLostException>(() => held.RunAsync(_ => lost.CancelAsync()));
    }

    [Fact]
    public async Task Disposing_releases_a_lease_that_another_client_renewed_by_id()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient(), renewer = cluster.CreateClient("renewer");
        LeaseHandle lease = await client.Leases.AcquireAsync("l", "me", TimeSpan.FromSeconds(10), renews: false);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(6));
        await renewer.Leases.RenewAsync("l", lease.FencingToken);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(6));
        Assert.NotNull(await renewer.Leases.DescribeAsync("l"));

        await lease.DisposeAsync();

        Assert.Null(await renewer.Leases.DescribeAsync("l"));
    }

    [Fact]
    public async Task Disposing_an_expired_lease_does_not_release_the_lease_of_the_next_holder()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        LeaseHandle expired = await client.Leases.AcquireAsync("l", "me", TimeSpan.FromSeconds(1), renews: false);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(3));
        await using LeaseHandle next = await client.Leases.AcquireAsync("l", "next", TimeSpan.FromSeconds(10));

        await expired.DisposeAsync();

        Assert.Equal(next.FencingToken, Assert.Single((await client.Leases.DescribeAsync("l"))!.Holders).FencingToken);
    }

    [Fact]
    public async Task AtLeastFor_does_not_count_cluster_downtime()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        await (await client.Locks.AcquireAsync("job", new AcquireOptions { AtLeastFor = TimeSpan.FromSeconds(30) })).DisposeAsync();
        cluster.CrashAll();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(60));
        cluster.Restart();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        CoordinatorClient later = cluster.CreateClient("later");

        Assert.Null(await later.Locks.TryAcquireAsync("job"));
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
        await using LockHandle? next = await later.Locks.TryAcquireAsync("job");
        Assert.NotNull(next);
    }

    [Fact]
    public async Task A_zero_or_infinite_MaxHold_means_no_limit()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        AcquireOptions?[] unlimited =
        [
            new() { MaxHold = TimeSpan.Zero },
            new() { MaxHold = TimeSpan.Zero, KeepAfterRelease = true },
            new() { MaxHold = Timeout.InfiniteTimeSpan },
            new ConfigurationBuilder().AddInMemoryCollection([new("Label", "bound")]).Build().Get<AcquireOptions>(),
            new ConfigurationBuilder().AddInMemoryCollection([new("MaxHold", "00:00:00")]).Build().Get<AcquireOptions>(),
            JsonSerializer.Deserialize<AcquireOptions>(JsonSerializer.Serialize(new AcquireOptions())),
        ];

        LockHandle[] held = await Task.WhenAll(unlimited.Select((options, index) => client.Locks.AcquireAsync($"a/{index}", options)));
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(1));

        Assert.All(held, handle => Assert.True(handle.IsHeld));
        Assert.Equal(new AcquireOptions(), unlimited[0]);
        await Assert.ThrowsAsync<ArgumentException>(() => client.Locks.AcquireAsync("b", new AcquireOptions { MaxHold = TimeSpan.FromSeconds(-5) }));
    }

    [Fact]
    public async Task A_lock_upgrade_canceled_after_it_was_granted_leaves_a_read_lock_with_the_new_token()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        ReaderWriterLockHandle read = await client.ReaderWriterLocks.AcquireReadLockAsync("a");
        long before = read.FencingToken;
        ReaderWriterLockHandle other = await cluster.CreateClient().ReaderWriterLocks.AcquireReadLockAsync("a");
        using CancellationTokenSource leaving = new();
        Task upgrading = read.UpgradeAsync(Timeout.InfiniteTimeSpan, leaving.Token);
        await cluster.AdvanceAsync(TimeSpan.Zero);
        cluster.Disconnect(client);
        await other.DisposeAsync();
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => upgrading);

        cluster.Reconnect(client);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));

        HolderDescription holder = Assert.Single((await client.ReaderWriterLocks.DescribeAsync("a"))!.Holders);
        Assert.True(holder.FencingToken > before);
        Assert.Equal((holder.FencingToken, true), (read.FencingToken, read.IsShared));
        Assert.True(read.IsHeld);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_deadlock_that_involves_an_upgradeable_read_lock_is_rejected(bool isOfTheClient)
    {
        await using TestCluster cluster = new();
        AcquireOptions options = new() { RejectDeadlock = isOfTheClient ? null : true };
        CoordinatorClient first = cluster.CreateClient("first", client => client.RejectDeadlocks = isOfTheClient);
        CoordinatorClient second = cluster.CreateClient("second", client => client.RejectDeadlocks = isOfTheClient);
        // The request for an upgradeable read lock would wait for the read lock that the same client holds. Deadlock
        // detection therefore rejects it.
        await using (await first.ReaderWriterLocks.AcquireReadLockAsync("x", options))
            await RejectedAsync(() => first.ReaderWriterLocks.AcquireUpgradeableReadLockAsync("x", options));

        await using ReaderWriterLockHandle read = await first.ReaderWriterLocks.AcquireUpgradeableReadLockAsync("x", options);
        LockHandle other = await second.Locks.AcquireAsync("y", options);
        Task<LockHandle> waiting = first.Locks.AcquireAsync("y", options);
        await cluster.AdvanceAsync(TimeSpan.Zero);

        await RejectedAsync(() => second.Locks.AcquireAsync("x", options));

        await other.DisposeAsync();
        await (await waiting).DisposeAsync();

        static async Task RejectedAsync(Func<Task> acquire) =>
            Assert.Equal(ErrorCodes.DeadlockDetected, (await Assert.ThrowsAsync<CoordinatorException>(acquire)).Code);
    }

    [Fact]
    public async Task A_MaxHold_that_would_expire_immediately_is_rejected()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        AcquireOptions brief = new() { MaxHold = TimeSpan.FromMilliseconds(20) };

        ArgumentException rejected = await Assert.ThrowsAsync<ArgumentException>(() => client.Locks.AcquireAsync("a", brief));
        Assert.Contains("at least 21 ms", rejected.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<ArgumentException>(() => client.Locks.TryAcquireAsync("a", brief));

        await using LockHandle held = await client.Locks.AcquireAsync("a", brief with { MaxHold = TimeSpan.FromMilliseconds(21) });
        Assert.True(held.IsHeld);
    }

    private static async Task UntilCanceledAsync(CancellationToken token) =>
        await Task.Delay(Timeout.InfiniteTimeSpan, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private sealed class StubHandle(CancellationToken lost) : HoldingHandle
    {
        public override string Name => "stub";

        public override CancellationToken LostToken => lost;
    }
}
