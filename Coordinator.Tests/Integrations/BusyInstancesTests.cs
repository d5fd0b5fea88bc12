using System.Net;
using Coordinator.Grains;
using Coordinator.Server.Instances.Streams;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Orleans.Runtime;

namespace Coordinator.Tests.Integrations;

public sealed class BusyInstancesTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(7)]
    [InlineData(10)]
    public void The_proof_of_a_primary_instance_expires_within_a_third_of_the_session_TTL(int seconds)
    {
        TimeSpan ttl = TimeSpan.FromSeconds(seconds);
        FakeTimeProvider time = new();
        BusyInstances busy = new(route: null!, PrimaryMonitor.IntervalFor(ttl), time, NullLogger.Instance);
        SiloAddress primary = SiloAddress.New(IPAddress.Loopback, 1, 1), prober = SiloAddress.New(IPAddress.Loopback, 2, 1);

        busy.OnProbeCommitted(primary);
        time.Advance(ttl / 6);
        Assert.True(busy.Spare(primary));
        busy.OnProbeReceived(prober);
        time.Advance((ttl / 6) + TimeSpan.FromMilliseconds(1));

        Assert.False(busy.Spare(primary));
        Assert.True(busy.Spare(prober));
    }
}
