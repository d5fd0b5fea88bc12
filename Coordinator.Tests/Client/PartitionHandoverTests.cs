using System.Collections.Concurrent;
using Coordinator.Client.Partitions;
using Coordinator.Hosting;
using Coordinator.Testing;

namespace Coordinator.Tests.Client;

/// <summary>Tests the pace of handovers on simulated time, with the host's limit of 200 starts a second.</summary>
public sealed class PartitionHandoverTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private readonly ConcurrentDictionary<string, DateTimeOffset> _stoppedAt = new();
    private readonly ConcurrentQueue<TimeSpan> _gaps = new();

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Partitions_run_until_their_successor_is_about_to_start_them()
    {
        await using TestCluster cluster = new(new TestClusterOptions { InactivityTimeout = TimeSpan.FromMinutes(1) });
        using CancellationTokenSource stopOld = new(), stopNew = new();
        Task old = RunAsync(cluster, 600, stopOld.Token);
        await cluster.AdvanceAsync(6 * Second);
        Task successor = RunAsync(cluster, 600, stopNew.Token);
        await cluster.AdvanceAsync(Second);

        await stopOld.CancelAsync();
        await cluster.AdvanceAsync(6 * Second);

        Assert.True(old.IsCompletedSuccessfully);
        Assert.Equal(600, _gaps.Count);
        Assert.InRange(_gaps.Max(), TimeSpan.Zero, Second);
        await stopNew.CancelAsync();
        await successor.WaitAsync(TimeSpan.FromMinutes(1));
    }

    [Fact]
    public async Task Members_that_stop_together_do_not_wait_for_each_other()
    {
        await using TestCluster cluster = new();
        using CancellationTokenSource stop = new();
        Task both = Task.WhenAll(RunAsync(cluster, 4, stop.Token), RunAsync(cluster, 4, stop.Token));
        await cluster.AdvanceAsync(6 * Second);

        await stop.CancelAsync();
        await cluster.AdvanceAsync(Second);

        await both.WaitAsync(TimeSpan.FromMinutes(1));
    }

    [Theory]
    [InlineData("progress", 20)]
    [InlineData("no waiter", 5)]
    [InlineData("no response", 5)]
    [InlineData("error", 1)]
    public void A_partition_that_no_successor_requests_stops_in_bounded_time(string polls, int expectedSeconds)
    {
        PartitionHandoverQueue queue = new(20 * Second);
        queue.Add("left over");
        queue.Stop();
        int seconds = 0;
        for (; seconds < 60 && queue.Advance(seconds * Second, []) is []; seconds++)
        {
            HashSet<string>? awaited = polls switch { "progress" => [$"{seconds}"], "error" => null, _ => [] };
            if (polls != "no response")
                queue.Observed(awaited, seconds * Second);
        }
        Assert.Equal(expectedSeconds, seconds);
    }

    [Theory]
    [InlineData(15)]
    [InlineData(60)]
    public void Moves_to_a_slow_successor_have_no_deadline_and_do_not_shorten_a_later_stop(int stopsAt)
    {
        PartitionHandoverQueue queue = new(20 * Second);
        queue.Add("last in line");
        int seconds = 0;
        for (; seconds < 100; seconds++)
        {
            if (seconds == stopsAt)
                queue.Stop();
            if (queue.Advance(seconds * Second, []) is not [])
                break;
            queue.Observed(new HashSet<string> { $"{seconds}" }, seconds * Second);
        }
        Assert.Equal(stopsAt + 20, seconds);
    }

    private Task RunAsync(TestCluster cluster, int count, CancellationToken exit)
    {
        PartitionStartPacer pacer = new();
        PartitionMember? member = null;
        member = new PartitionMember(
            cluster.CreateClient(), "orders", new PartitionMemberSettings { HandoverTimeout = 20 * Second },
            (partition, stopping) => pacer.RunAsync("orders", () => WorkAsync(partition.Name, stopping), () => 0, cluster.Time, stopping), _ => { });
        member.SetCount(count);
        return member.RunAsync(exit, exit);

        async Task WorkAsync(string partition, CancellationToken stopping)
        {
            member!.Started(partition);
            if (_stoppedAt.TryRemove(partition, out DateTimeOffset stopped))
                _gaps.Enqueue(cluster.Time.GetUtcNow() - stopped);
            await Task.Delay(Timeout.Infinite, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _stoppedAt[partition] = cluster.Time.GetUtcNow();
        }
    }
}
