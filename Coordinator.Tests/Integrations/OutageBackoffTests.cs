using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Contracts;

namespace Coordinator.Tests.Integrations;

public sealed class OutageBackoffTests
{
    [Theory]
    [InlineData(null, 0.5, 1)]
    [InlineData(ErrorCode.NoQuorum, 0.5, 1)]
    [InlineData(ErrorCode.SessionNotFound, 0.5, 1)]
    [InlineData(ErrorCode.Overloaded, 30, 60)]
    [InlineData(ErrorCode.PermissionDenied, 30, 60)]
    public void The_retry_delay_grows_after_rejections_but_not_during_an_outage(ErrorCode? code, double minSeconds, double maxSeconds)
    {
        ExponentialBackoff backoff = new(TimeSpan.FromSeconds(5), TimeSpan.FromMinutes(1));
        Exception failure = code is { } error ? new CoordinatorException(error, "Failed.") : new CoordinatorTimeoutException("No response.");

        TimeSpan[] delays = [.. Enumerable.Range(0, 10).Select(_ => backoff.NextDelayAfter(failure))];

        Assert.InRange(delays[^1].TotalSeconds, minSeconds, maxSeconds);
    }
}
