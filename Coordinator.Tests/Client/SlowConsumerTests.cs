using Coordinator.Client.Machine.Operations;
using Coordinator.Contracts;

namespace Coordinator.Tests.Client;

/// <summary>
/// Tests that a slow watch consumer uses bounded client memory and no server resources, and misses no change.
/// </summary>
public sealed class SlowConsumerTests
{
    [Fact]
    public void Too_many_buffered_revisions_suspend_the_watch_until_they_are_consumed()
    {
        WatchStreamHost watch = new(from: 1);
        watch.Receive(WatchStreamHost.Page(4098, [.. Enumerable.Range(1, 4097).Select(i => WatchStreamHost.Put(i))]));

        Assert.Equal(watch.Requested.CorrelationId, watch.Host.Take().CorrelationId);
        watch.Receive(WatchStreamHost.Page(4099, WatchStreamHost.Put(4098)));
        Assert.Equal(4097, watch.Items.Count);

        long bytes = watch.Items.Take(3073).Sum(item => item.Bytes);
        watch.Take(3000, 3000 * watch.Items[0].Bytes);
        Assert.Empty(watch.Host.Sent);
        watch.Take(73, bytes - 3000 * watch.Items[0].Bytes);

        Assert.Equal(4098, watch.TakeWatch().Watch.Config.FromRevision);
        watch.Receive(WatchStreamHost.Page(4099, WatchStreamHost.Put(4098)));
        Assert.Equal(Enumerable.Range(1, 4098).Select(i => (long)i), watch.Delivered);
    }

    [Fact]
    public void A_watch_is_suspended_when_too_many_bytes_are_buffered()
    {
        WatchStreamHost watch = new(from: 1);
        const int Megabyte = 1024 * 1024;
        for (int revision = 1; revision <= 3; revision++)
            watch.Receive(WatchStreamHost.Page(revision + 1, WatchStreamHost.Put(revision, bytes: Megabyte)));
        Assert.Empty(watch.Host.Sent);
        WatchPage page = WatchStreamHost.Page(5, WatchStreamHost.Put(4, bytes: Megabyte), WatchStreamHost.Put(5));
        page.Continues = true;
        watch.Receive(page);
        Assert.NotNull(watch.Host.Take().Abandon);

        watch.Take(4, watch.Items.Sum(item => item.Bytes));

        Assert.Equal(5, watch.TakeWatch().Watch.Config.FromRevision);
        watch.Receive(WatchStreamHost.Page(6, WatchStreamHost.Put(5), WatchStreamHost.Put(5, "app/b")));
        Assert.Equal([1, 2, 3, 4, 5], watch.Delivered);
        Assert.Equal(2, watch.Items[^1].Events.Count);
    }

    [Fact]
    public void Many_slow_consumers_share_one_limit_and_miss_no_revision()
    {
        const int Revisions = 100;
        ClientStateMachineHost host = new WatchStreamHost(from: 1).Host;
        ConfigEvent[] log = [.. Enumerable.Range(1, Revisions).Select(revision => WatchStreamHost.Put(revision, bytes: 10_000))];
        Dictionary<object, ConfigWatchOperation> watches = Enumerable.Range(0, 200)
            .Select(_ => new ConfigWatchOperation(new WatchConfig { Key = "app/a", FromRevision = 1 })).ToDictionary(watch => host.Submit(watch));

        while (host.Sent.Count > 0)
        {
            RespondToWatches();
            Assert.InRange(watches.Values.Sum(watch => watch.WaitingBytes), 0, 24 << 20);
            foreach (ConfigWatchOperation watch in watches.Values)
                host.Machine.Taken(watch, watch.WaitingItems, watch.WaitingBytes, host.Now);
            host.Pass(TimeSpan.Zero);
        }

        var received = host.Arrived.ToLookup(arrived => arrived.Caller, arrived => (int)((StreamItem.Revision)arrived.Item).Number);
        Assert.All(watches.Keys, caller => Assert.Equal(Enumerable.Range(1, Revisions), received[caller]));

        void RespondToWatches()
        {
            while (host.Sent.Count > 0)
            {
                if (host.Take() is not { Watch.Config.FromRevision: var from } request)
                    continue;

                WatchPage rest = WatchStreamHost.Page(Revisions + 1, log[((int)from - 1)..]);
                host.Receive(host.Link, new() { CorrelationId = request.CorrelationId, WatchPage = rest });
            }
        }
    }

    [Fact]
    public void A_suspended_watch_is_not_resent_on_a_new_connection()
    {
        WatchStreamHost watch = PutOff();
        watch.Host.Submit(new SessionGrantsWatchOperation(7));
        Assert.NotNull(watch.Host.Take().Watch.Session);
        watch.Host.Disconnect();
        watch.Host.Connect();
        Assert.NotNull(watch.Host.Take().Watch.Session);
        Assert.Empty(watch.Host.Sent);

        watch.Take(4097, watch.Items.Sum(item => item.Bytes));

        Assert.Equal(4098, watch.TakeWatch().Watch.Config.FromRevision);
    }

    [Fact]
    public void A_suspended_watch_ends_with_Compacted_if_its_next_revision_was_compacted_in_the_meantime()
    {
        WatchStreamHost watch = PutOff();
        watch.Take(4097, watch.Items.Sum(item => item.Bytes));
        watch.TakeWatch();

        watch.Reject(ErrorCode.Compacted);

        Assert.Equal(new CallResult.StreamEnded(ErrorCode.Compacted, "", 9), watch.End);
    }

    [Fact]
    public void A_watch_canceled_while_suspended_is_not_resumed()
    {
        WatchStreamHost watch = PutOff();

        watch.Host.Cancel(watch.Stream);
        watch.Take(4097, watch.Items.Sum(item => item.Bytes));

        Assert.IsType<CallResult.Cancelled>(watch.End);
        Assert.Empty(watch.Host.Sent);
    }

    [Fact]
    public void A_suspended_watch_ends_when_the_client_shuts_down()
    {
        WatchStreamHost watch = PutOff();

        watch.Host.Shutdown();

        Assert.IsType<CallResult.Stopped>(watch.End);
        Assert.True(watch.Host.IsStopped);
    }

    [Fact]
    public void Consuming_items_after_shutdown_does_not_resume_the_watch()
    {
        WatchStreamHost watch = PutOff();
        watch.Host.AcquireNow();
        watch.Host.Shutdown();
        Assert.False(watch.Host.IsStopped);
        watch.Host.Sent.Clear();

        watch.Take(4097, watch.Items.Sum(item => item.Bytes));

        Assert.Empty(watch.Host.Sent);
    }

    private static WatchStreamHost PutOff()
    {
        WatchStreamHost watch = new(from: 1);
        watch.Receive(WatchStreamHost.Page(4098, [.. Enumerable.Range(1, 4097).Select(i => WatchStreamHost.Put(i))]));
        Assert.NotNull(watch.Host.Take().Abandon);
        return watch;
    }
}
