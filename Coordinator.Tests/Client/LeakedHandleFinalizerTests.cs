using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Testing;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Client;

/// <summary>
/// Tests that the client releases the lock of a garbage-collected handle instead of holding the lock for the lifetime
/// of the process.
/// </summary>
public sealed class LeakedHandleFinalizerTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData("lock")]
    [InlineData("locks")]
    [InlineData("read lock")]
    [InlineData("permit")]
    [InlineData("leadership")]
    [InlineData("lease")]
    public async Task A_garbage_collected_handle_is_marked_lost_released_and_logged_with_its_name(string kind)
    {
        await using TestCluster cluster = new();
        RecordedLog log = new();
        CancellationToken lost = await ForgetAsync(cluster.CreateClient("forgetful", options => options.LoggerFactory = log), kind);

        await CollectUntilAsync(() => lost.IsCancellationRequested);

        await AcquireAsync(cluster.CreateClient("next"), kind).WaitAsync(WaitTimeout);
        Assert.Contains(log.Lines, line => line.Level == LogLevel.Warning
            && line.Text.Contains("\"a\"", StringComparison.Ordinal)
            && line.Text.Contains("garbage-collected without being disposed", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_grant_that_arrives_after_its_caller_stopped_waiting_is_released()
    {
        await using TestCluster cluster = new();
        LockHandle held = await cluster.CreateClient("holder").Locks.AcquireAsync("a");
        await LeaveAsync(cluster.CreateClient("impatient"));
        Task<LockHandle> next = cluster.CreateClient("next").Locks.AcquireAsync("a");
        await held.DisposeAsync();

        await CollectUntilAsync(() => next.IsCompleted);

        Assert.True((await next).IsHeld);
    }

    private static async Task<CancellationToken> ForgetAsync(CoordinatorClient client, string kind) => await AcquireAsync(client, kind) switch
    {
        HoldingHandle held => held.LostToken,
        LeaseHandle lease => lease.LostToken,
        var other => throw new InvalidOperationException($"{other} is not a known handle type."),
    };

    private static async Task<object> AcquireAsync(CoordinatorClient client, string kind) => kind switch
    {
        "lock" => await client.Locks.AcquireAsync("a"),
        "locks" => await client.Locks.AcquireAllAsync(["a", "b"]),
        "read lock" => await client.ReaderWriterLocks.AcquireReadLockAsync("a"),
        "permit" => await client.Semaphores.AcquireAsync("a", 1),
        "leadership" => await client.Elections.CampaignAsync("a", "me"),
        _ => await AcquireLeaseAsync(client),
    };

    /// <summary>
    /// Retries, because a lease has no queue and its release can follow the cancellation of its token.
    /// </summary>
    private static async Task<LeaseHandle> AcquireLeaseAsync(CoordinatorClient client)
    {
        while (true)
        {
            if (await client.Leases.TryAcquireAsync("a", "me", TimeSpan.FromSeconds(10)) is { } lease)
                return lease;
            await Task.Delay(1);
        }
    }

    /// <summary>
    /// Starts to acquire a lock and stops waiting through <c>WaitAsync</c>, which does not cancel the acquire request.
    /// </summary>
    private static async Task LeaveAsync(CoordinatorClient client) =>
        await Assert.ThrowsAsync<TimeoutException>(() => client.Locks.AcquireAsync("a").WaitAsync(TimeSpan.FromMilliseconds(1)));

    private static async Task CollectUntilAsync(Func<bool> isDone)
    {
        long since = Stopwatch.GetTimestamp();
        while (!isDone())
        {
            Assert.True(Stopwatch.GetElapsedTime(since) < WaitTimeout, "The forgotten handle was not released in time.");
            GC.Collect();
            GC.WaitForPendingFinalizers();
            // Yield, so that the test continues on a new call stack that holds no reference to the handle.
            await Task.Delay(1);
        }
    }
}
