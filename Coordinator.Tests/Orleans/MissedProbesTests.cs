using System.Net;
using Coordinator.Grains;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

public sealed class MissedProbesTests
{
    private static readonly SiloAddress First = SiloAddress.New(IPAddress.Loopback, 1, 1);
    private static readonly SiloAddress Second = SiloAddress.New(IPAddress.Loopback, 2, 1);

    private readonly MissedProbes _probes = new();
    private readonly List<TaskCompletionSource<bool>> _sent = [];

    [Fact]
    public void Each_interval_without_a_response_counts_as_missed()
    {
        Assert.Equal([0, 1, 2, 3], Advance(First, 4));
        Assert.Single(_sent);
    }

    [Fact]
    public void A_failed_probe_counts_as_missed_and_is_repeated()
    {
        Assert.Equal([0, 1, 2, 3], Enumerable.Range(0, 4).Select(_ => _probes.Advance(First, _ => Task.FromResult(false))));
        Advance(First, 1);
        Assert.Single(_sent);
    }

    [Fact]
    public void A_late_response_withdraws_the_confirmation_and_restarts_the_count()
    {
        Advance(First, 2);
        Assert.False(_probes.Confirms(First));
        Advance(First, 1);
        Assert.True(_probes.Confirms(First));
        Assert.False(_probes.Confirms(Second));

        _sent[0].SetResult(true);
        Assert.False(_probes.Confirms(First));
        Assert.Equal([0, 1, 2, 3], Advance(First, 4));
    }

    [Fact]
    public void A_new_primary_does_not_inherit_the_missed_probes()
    {
        Advance(First, 4);
        Assert.Equal([0, 1, 2, 3], Advance(Second, 4));
        Assert.Equal([0, 0], Advance(null, 2));
    }

    [Theory]
    [InlineData(0.5, 166)]
    [InlineData(3, 250)]
    [InlineData(8, null)]
    public void Only_a_short_TTL_enables_the_probes(double ttlSeconds, int? intervalMs) =>
        Assert.Equal(intervalMs, (int?)PrimaryMonitor.IntervalFor(TimeSpan.FromSeconds(ttlSeconds))?.TotalMilliseconds);

    private int[] Advance(SiloAddress? silo, int intervals) => [.. Enumerable.Range(0, intervals).Select(_ => _probes.Advance(silo, Send))];

    private Task<bool> Send(SiloAddress silo)
    {
        _sent.Add(new TaskCompletionSource<bool>());
        return _sent[^1].Task;
    }
}
