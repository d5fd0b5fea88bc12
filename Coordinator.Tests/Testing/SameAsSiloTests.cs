using Coordinator.Client;
using Coordinator.Testing;
using Coordinator.Tests.Integrations;

namespace Coordinator.Tests.Testing;

/// <summary>
/// Verifies that the test kit's cluster and a real silo on PostgreSQL return the same results for the same calls.
/// </summary>
public sealed class SameAsSiloTests(InProcessGroupFixture served) : IClassFixture<InProcessGroupFixture>
{
    [Fact]
    public async Task Test_cluster_returns_the_same_results_as_a_real_silo()
    {
        await using TestCluster cluster = new();
        CoordinatorClientOptions options = new() { Endpoints = [served.Address], SessionTtl = TimeSpan.FromMinutes(2) };
        await using CoordinatorClient first = new(options);
        await using CoordinatorClient second = new(options);
        List<string> real = await TalkAsync(first, second);
        List<string> tested = await TalkAsync(cluster.CreateClient(), cluster.CreateClient());
        Assert.Equal(real, tested);
        Assert.InRange(real.Count, 25, 100);
    }

    /// <summary>
    /// Runs a sequence of client calls and records their results. None of the calls requires the test clock to advance.
    /// </summary>
    private static async Task<List<string>> TalkAsync(CoordinatorClient one, CoordinatorClient other)
    {
        List<string> said = [];
        LockHandle held = await one.Locks.AcquireAsync("l/a", new AcquireOptions { Label = "mine" });
        Say(await other.Locks.TryAcquireAsync("l/a") is null);
        await SayAsync(() => other.Locks.AcquireAsync("l/a", TimeSpan.Zero));
        HoldingDescription seen = (await other.Locks.DescribeAsync("l/a"))!;
        Say((seen.Holders.Count, seen.Holders[0].Label, seen.Holders[0].FencingToken == held.FencingToken, seen.Waiters.Count));
        Task<LockHandle> waiting = other.Locks.AcquireAsync("l/a");
        while ((await one.Locks.DescribeAsync("l/a"))!.Waiters.Count == 0)
            await Task.Yield();
        await held.ReleaseAsync();
        LockHandle next = await waiting;
        Say((next.FencingToken > held.FencingToken, next.Floor == next.FencingToken, held.IsHeld, next.IsHeld));
        LockHandle again = await other.Locks.AcquireAsync("l/a", new AcquireOptions { IsReentrant = true });
        Say(again.FencingToken == next.FencingToken);
        Say(await one.Locks.ForceReleaseAsync("l/a", "stuck"));
        Say(await one.Locks.ForceReleaseAsync("l/a", "stuck"));
        await SayAsync(() => one.Locks.AcquireAsync(""));

        SemaphoreHandle two = await one.Semaphores.AcquireAsync("s", 3, 2);
        Say(await other.Semaphores.TryAcquireAsync("s", 3, 2) is null);
        SemaphoreHandle last = await other.Semaphores.AcquireAsync("s", 3);
        Say((last.FencingToken > two.FencingToken, last.Floor == two.FencingToken));
        await SayAsync(() => other.Semaphores.TryAcquireAsync("s", 4));

        await using ReaderWriterLockHandle reader = await one.ReaderWriterLocks.AcquireReadLockAsync("rw");
        Say(await other.ReaderWriterLocks.TryAcquireWriteLockAsync("rw") is null);
        Say(await other.ReaderWriterLocks.TryAcquireReadLockAsync("rw") is not null);

        LeadershipHandle leads = await one.Elections.CampaignAsync("e", "first");
        Say((await other.Elections.GetLeaderAsync("e"))!.Value);
        await leads.DisposeAsync();
        Say(await other.Elections.GetLeaderAsync("e") is null);

        LeaseHandle lease = await one.Leases.AcquireAsync("job", "owner", TimeSpan.FromSeconds(20));
        Say(await other.Leases.TryAcquireAsync("job", "another", TimeSpan.FromSeconds(20)) is null);
        Say(await other.Leases.ReleaseAsync("job", lease.FencingToken));
        await SayAsync(() => other.Leases.RenewAsync("job", lease.FencingToken));

        ConfigRevision put = await one.Configuration.PutAsync("app/k", "1");
        Say((put.Version, (await other.Configuration.GetAsync("app/k"))!.GetString()));
        await SayAsync(() => one.Configuration.PutAsync("app/k", "2", new PutOptions { ExpectedVersion = 7 }));
        Say((await one.Configuration.PutAsync("app/k", new string('x', 300_000))).Version);
        Say((await other.Configuration.GetAsync("app/k"))!.GetString().Length);
        Say((await other.Configuration.GetAsync("app/k", new ReadOptions { Revision = put.Revision }))!.GetString());
        await foreach (ConfigUpdate update in other.Configuration.WatchPrefixAsync("app/", new WatchOptions { FromRevision = put.Revision }))
        {
            Say((update.Revision - put.Revision, update.Changes.Count, update.Changes[0].Entry?.GetString().Length));
            if (update.Revision > put.Revision)
                break;
        }
        Say(await one.Configuration.DeleteAsync("app/k"));
        Say(await one.Configuration.DeleteAsync("app/k"));
        Say((await one.Configuration.SnapshotAsync("app/")).Entries.Count);

        await using CoordinatorSession session = await one.Sessions.CreateAsync(TimeSpan.FromSeconds(20), "extra");
        Say((await other.Sessions.DescribeAsync(session.Id))!.Metadata);
        await session.DisposeAsync();
        Say(await other.Sessions.DescribeAsync(session.Id) is null);
        Say((await one.Cluster.CountGroupsAsync(), (await one.Cluster.DescribeAsync()).LeaderPeerId is not null));
        return said;

        void Say(object what) => said.Add($"{said.Count}: {what}");

        async Task SayAsync(Func<Task> rejected)
        {
            Exception e = await Assert.ThrowsAnyAsync<Exception>(rejected);
            // Record only the exception type and code. The message contains tokens, session IDs and times, which differ
            // between the clusters.
            Say($"{e.GetType().Name} {(e as CoordinatorException)?.Code}");
        }
    }
}
