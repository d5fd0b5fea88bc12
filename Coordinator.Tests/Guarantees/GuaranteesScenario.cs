using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Guarantees;

/// <summary>
/// Checks each guarantee of docs/reference/guarantees.md across one failure, with two clients of any host.
/// </summary>
internal sealed class GuaranteesScenario(CoordinatorClient first, CoordinatorClient second)
{
    private const string LockName = "shop/lock";
    private const string LeaseName = "shop/long-lease";
    private const string Key = "shop/counter";
    private const string EndOfWatch = "end";
    private const string Job = "shop/job";
    private const int ConcurrentWriters = 4;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    private readonly List<Task> _background = [];
    private int _writes;
    private volatile bool _hasRecovered;

    /// <summary>Lets a client's requests and session outlast the failure.</summary>
    public static void Configure(CoordinatorClientOptions options) => (options.SessionTtl, options.RequestTimeout) = (WaitTimeout, WaitTimeout);

    public static CoordinatorClient Connect(string url)
    {
        CoordinatorClientOptions options = new() { Endpoints = [url] };
        Configure(options);
        return new CoordinatorClient(options);
    }

    /// <param name="failAsync">Interrupts the service. The service must recover afterward.</param>
    public async Task RunAsync(Func<Task> failAsync)
    {
        ConfigRevision start = await WriteAsync();
        Task<List<string>> openWatch = WatchAsync(second, start.Revision);
        _background.Add(openWatch);
        await using DeferredAssert background = DeferredAssert.NoneFailed(_background);
        long schedule = await first.Jobs.PutOnceAsync(new PutJob { Name = Job, Schedule = "1h" }, CancellationToken.None);
        StartRun run = new() { ScheduleVersion = schedule, DueUnixMs = (await first.Jobs.ReadAsync(Job, CancellationToken.None))!.DueAfterUnixMs + 1 };
        await AssertNoEarlyExpiryAsync();
        await (await StartAsync(first, run))!.ReleaseAsync();
        await using CoordinatorSession earlySession = await second.Sessions.CreateAsync(), lateSession = await second.Sessions.CreateAsync();
        await using LeaseHandle lease = await first.Leases.AcquireAsync(LeaseName, "first", TimeSpan.FromHours(1), renews: false);
        await using LockHandle held = await first.Locks.AcquireAsync(LockName, WaitTimeout);
        Task<LockHandle> early = earlySession.Locks.AcquireAsync(LockName);
        await UntilWaitingAsync(1);
        Task<LockHandle> late = lateSession.Locks.AcquireAsync(LockName);
        await UntilWaitingAsync(2);

        await WriteDuringFailureAsync(failAsync);

        await AssertEachWriteIsWatchedOnceAsync(openWatch, start.Revision);
        Assert.Equal(ErrorCode.RunAlreadyStarted, (await Assert.ThrowsAnyAsync<CoordinatorException>(() => StartAsync(second, run))).Code);
        Assert.True(held.IsHeld);
        await AssertLockIsUnchangedAsync(held);
        Assert.False(early.IsCompleted || late.IsCompleted);
        Assert.Null(await second.Leases.TryAcquireAsync(LeaseName, "second", WaitTimeout));
        Assert.Null(await second.Locks.TryAcquireAsync(LockName));
        await held.ReleaseAsync();
        Assert.Same(early, await Task.WhenAny(early, late).WaitAsync(WaitTimeout));
        await using LockHandle next = await early;
        Assert.False(late.IsCompleted);
        await next.ReleaseAsync();
        await using LockHandle last = await late.WaitAsync(WaitTimeout);
        Assert.True(held.FencingToken < next.FencingToken && next.FencingToken < last.FencingToken);
        await AssertWatchBehindTheBufferEndsAsync(start.Revision);
    }

    public static async Task CrashAsync(PostgresServer server)
    {
        await server.KillAsync();
        await server.StartAsync();
    }

    /// <summary>Restarts a database with asynchronous commits, which a crash loses unless a session opts out.</summary>
    public static async Task DelayFlushesAsync(PostgresServer server)
    {
        await server.StopAsync();
        await server.StartAsync("synchronous_commit=off", "wal_writer_delay=10s");
    }

    private static Task<JobRun?> StartAsync(CoordinatorClient client, StartRun run) =>
        client.Jobs.TryStartAsync(Job, run.Clone(), DateTimeOffset.FromUnixTimeMilliseconds(run.DueUnixMs), attempt: 1);

    /// <summary>Returns the values that a watch delivers before <see cref="EndOfWatch"/>.</summary>
    private static async Task<List<string>> WatchAsync(CoordinatorClient client, long fromRevision)
    {
        List<string> values = [];
        await foreach (ConfigUpdate update in client.Configuration.WatchAsync(Key, new() { FromRevision = fromRevision }))
        {
            string value = Assert.Single(update.Changes).Entry!.GetString();
            if (value == EndOfWatch)
                break;
            Assert.Equal($"{values.Count + 1}", value);
            values.Add(value);
        }
        return values;
    }

    private Task UntilWaitingAsync(int waiters) => UntilAsync(async () => (await first.Locks.DescribeAsync(LockName))?.Waiters.Count == waiters);

    /// <summary>
    /// Starts the failure while writes are in flight. Only a write that is committed but not yet confirmed can show
    /// that a resent request executes twice.
    /// </summary>
    private async Task WriteDuringFailureAsync(Func<Task> failAsync)
    {
        Task[] writers = [.. Enumerable.Range(0, ConcurrentWriters).Select(writer => WriteUntilRecoveredAsync($"shop/writer/{writer}"))];
        _background.AddRange(writers);
        await WriteAsync();
        Task failure = failAsync();
        while (!failure.IsCompleted)
            await WriteAsync();
        await failure;
        await WriteAsync();
        _hasRecovered = true;
        await Task.WhenAll(writers);
    }

    private async Task WriteUntilRecoveredAsync(string key)
    {
        for (long version = 1; !_hasRecovered; version++)
            Assert.Equal(version, (await first.Configuration.PutAsync(key, $"{version}")).Version);
    }

    /// <summary>Queries the server, because a handle does not show that its lock was granted again.</summary>
    private async Task AssertLockIsUnchangedAsync(LockHandle held)
    {
        HoldingDescription? description = await second.Locks.DescribeAsync(LockName);
        Assert.NotNull(description);
        Assert.Equal(held.FencingToken, Assert.Single(description.Holders).FencingToken);
        Assert.Equal(2, description.Waiters.Count);
    }

    /// <summary>Writes the next value, and asserts that it was applied once and is visible to both clients.</summary>
    private async Task<ConfigRevision> WriteAsync()
    {
        ConfigRevision written = await first.Configuration.PutAsync(Key, $"{++_writes}");
        Coordinator.Client.ConfigEntry? read = await second.Configuration.GetAsync(Key);
        Assert.NotNull(read);
        Assert.Equal(($"{_writes}", (long)_writes), (read.GetString(), read.Version));
        return written;
    }

    /// <summary>Ends the open watch, and compares it and a new watch of the other client with the writes.</summary>
    private async Task AssertEachWriteIsWatchedOnceAsync(Task<List<string>> openWatch, long fromRevision)
    {
        await first.Configuration.PutAsync(Key, EndOfWatch);
        List<string> written = [.. Enumerable.Range(1, _writes).Select(value => $"{value}")];
        Assert.Equal(written, await openWatch.WaitAsync(WaitTimeout));
        Assert.Equal(written, await WatchAsync(first, fromRevision).WaitAsync(WaitTimeout));
    }

    private async Task AssertWatchBehindTheBufferEndsAsync(long fromRevision)
    {
        // The buffer holds 16 MiB of replaced values.
        for (int i = 0; i < 18; i++)
            await first.Configuration.PutAsync("shop/large", new byte[1 << 20]);
        // A follower still serves the whole watch until it has applied these writes.
        await UntilAsync(async () =>
        {
            try
            {
                Assert.Equal(_writes, (await WatchAsync(second, fromRevision).WaitAsync(WaitTimeout)).Count);
                return false;
            }
            catch (RevisionCompactedException)
            {
                return true;
            }
        });
    }

    private async Task AssertNoEarlyExpiryAsync()
    {
        TimeSpan ttl = TimeSpan.FromSeconds(2);
        long sentAt = Stopwatch.GetTimestamp();
        await using LeaseHandle expiring = await first.Leases.AcquireAsync("shop/lease", "first", ttl, renews: false);
        // The renewal must be later than the drift margin, or an expiry that counts from the grant would also pass.
        await Task.Delay(ttl / 10);
        long renewedAt = Stopwatch.GetTimestamp();
        // A stalled server can miss the renewal, in which case the grant is the last acknowledged request.
        if (await Record.ExceptionAsync(() => expiring.RenewAsync()) is { } failure)
            Assert.Equal(ErrorCode.LeaseNotFound, Assert.IsAssignableFrom<CoordinatorException>(failure).Code);
        else
            sentAt = renewedAt;
        await UntilAsync(async () =>
        {
            await using LeaseHandle? successor = await second.Leases.TryAcquireAsync("shop/lease", "second", WaitTimeout);
            return successor is not null;
        });
        // Servers can disagree by the drift margin of rule 13.
        Assert.InRange(Stopwatch.GetElapsedTime(sentAt), ttl * 0.97, TimeSpan.MaxValue);
        Assert.False(expiring.IsHeld);
    }
}
