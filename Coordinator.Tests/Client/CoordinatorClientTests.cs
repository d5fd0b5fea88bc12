using System.Collections.Concurrent;
using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Client.Machine;
using Coordinator.Contracts;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Client;

/// <summary>The whole client over real WebSockets, against a silo of the tests' own.</summary>
public sealed class CoordinatorClientTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private static CoordinatorClient Connect(FakeSilo silo, Action<CoordinatorClientOptions>? configure = null)
    {
        CoordinatorClientOptions options = new() { Endpoints = [silo.Address] };
        configure?.Invoke(options);
        return new CoordinatorClient(options);
    }

    [Fact]
    public async Task A_client_goes_on_when_its_process_had_no_thread_left_for_a_connection()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        int threads = 0;
        CoordinatorClientOptions options = new() { Endpoints = [silo.Address] };
        options.StartThread = thread =>
        {
            if (thread.Name!.EndsWith("reading", StringComparison.Ordinal) && ++threads <= 3)
                throw new ThreadStateException("There is none left.");
            thread.UnsafeStart();
        };
        await using CoordinatorClient client = new(options);
        await using LockHandle handle = await client.Locks.AcquireAsync("a", Patience);
        Assert.Equal(4, threads);
    }

    [Fact]
    public async Task A_group_for_which_there_is_no_thread_costs_the_other_groups_nothing()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync([new FakeCluster(0), new FakeCluster(1)]);
        string[] names = [.. Enumerable.Range(0, 2).Select(group => Enumerable.Range(0, 100).Select(i => $"{i}/a").First(name => Scope.Of(name).In(2) == group))];
        int loops = 0;
        CoordinatorClientOptions options = new() { Endpoints = [silo.Address] };
        options.StartThread = thread =>
        {
            if (thread.Name == "Coordinator client" && ++loops == 2)
                throw new ThreadStateException("There is none left.");
            thread.UnsafeStart();
        };
        await using CoordinatorClient client = new(options);

        // Passed on by the first group's loop, which has just heard that there is a second one.
        CoordinatorException refused = await Assert.ThrowsAsync<CoordinatorException>(() => client.Locks.AcquireAsync(names[1], Patience));

        Assert.Equal(ErrorCode.Overloaded, refused.Code);
        await using LockHandle first = await client.Locks.AcquireAsync(names[0], Patience);
        await using LockHandle second = await client.Locks.AcquireAsync(names[1], Patience);
        Assert.True(first.IsHeld);
    }

    [Fact]
    public async Task A_token_that_takes_longer_than_a_connection_has_is_for_the_next_one()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        int asked = 0;
        await using CoordinatorClient client = Connect(silo, options =>
        {
            options.SessionTtl = TimeSpan.FromSeconds(4);
            options.RequestTimeout = Patience;
            options.TokenProvider = async cancellationToken =>
            {
                asked++;
                await Task.Delay(TimeSpan.FromSeconds(1.5), cancellationToken);
                return "token";
            };
        });
        long from = Stopwatch.GetTimestamp();
        Assert.Null(await client.Configuration.GetAsync("missing"));
        // One that is older than five seconds is asked for anew.
        Assert.InRange(asked, 1, 1 + (int)(Stopwatch.GetElapsedTime(from) / TimeSpan.FromSeconds(5)));
    }

    [Fact]
    public async Task A_lock_is_acquired_excludes_others_and_is_released_by_dispose()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient first = Connect(silo);
        await using CoordinatorClient second = Connect(silo);
        await using (LockHandle handle = await first.Locks.AcquireAsync("orders/42", Patience))
        {
            Assert.Equal("orders/42", handle.Name);
            Assert.True(handle.FencingToken > 0);
            Assert.Equal(handle.FencingToken, handle.Floor);
            Assert.Equal(first.SessionId, handle.SessionId);
            Assert.False(handle.LostToken.IsCancellationRequested);
            TimeSpan left = handle.ValidUntil - DateTimeOffset.UtcNow;
            Assert.InRange(left, TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(10));
            Assert.Null(await second.Locks.TryAcquireAsync("orders/42"));
            Assert.Equal("orders/42", (await Assert.ThrowsAsync<LockNotAcquiredException>(
                () => first.Locks.AcquireAsync("orders/42", TimeSpan.FromMilliseconds(1)))).Name);
        }
        Assert.Empty(silo.Look(cluster => cluster.Held.ToArray()));
        await using LockHandle? next = await second.Locks.TryAcquireAsync("orders/42");
        Assert.NotNull(next);
    }

    [Fact]
    public async Task A_handle_can_be_released_again_and_again_and_after_its_client()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        CoordinatorClient client = Connect(silo);
        LockHandle released = await client.Locks.AcquireAsync("a", Patience);
        LockHandle kept = await client.Locks.AcquireAsync("b", Patience);
        await released.ReleaseAsync();
        await released.ReleaseAsync();
        await released.DisposeAsync();
        Assert.False(released.LostToken.IsCancellationRequested);

        await client.DisposeAsync();
        await client.DisposeAsync();
        Assert.True(kept.LostToken.IsCancellationRequested);
        await kept.ReleaseAsync();
        Assert.Empty(silo.Look(cluster => cluster.Sessions.Keys.ToArray()));
        Assert.Null(client.SessionId);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.Locks.AcquireAsync("a", Patience));
    }

    [Fact]
    public async Task Settings_are_put_read_listed_in_pages_and_deleted()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo);
        Assert.Null(await client.Configuration.GetAsync("app/a"));
        Assert.Equal(new ConfigRevision(1, 1), await client.Configuration.PutAsync("app/a", "é"));
        Assert.Equal(new ConfigRevision(2, 2), await client.Configuration.PutAsync("app/a", "ü"));
        for (int i = 0; i < 5; i++)
            await client.Configuration.PutAsync($"app/list/{i}", new byte[] { (byte)i });

        Coordinator.Client.ConfigEntry entry =
            (await client.Configuration.GetAsync("app/a", new() { Consistency = ReadConsistency.Serializable }))!;
        Assert.Equal(("ü", "text/plain; charset=utf-8", 2, 1, 2),
            (entry.GetString(), entry.ContentType, entry.Version, entry.CreateRevision, entry.ModifyRevision));
        Assert.Equal(7, entry.Position.Revision);
        List<string> keys = [];
        await foreach (Coordinator.Client.ConfigEntry listed in client.Configuration.ListAsync("app/list/"))
            keys.Add(listed.Key);
        Assert.Equal(["app/list/0", "app/list/1", "app/list/2", "app/list/3", "app/list/4"], keys);
        Assert.True(await client.Configuration.DeleteAsync("app/a"));
        Assert.False(await client.Configuration.DeleteAsync("app/a"));
    }

    [Fact]
    public async Task Of_a_listing_only_the_pages_are_asked_for_that_are_used_each_as_small_as_was_said()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo);
        for (int i = 0; i < 5; i++)
            await client.Configuration.PutAsync($"list/{i}", "v");
        ConcurrentQueue<int> asked = [];
        silo.Intercept = (frame, _) =>
        {
            if (frame.Query?.ListConfig is { } list)
                asked.Enqueue(list.Limit);
            return false;
        };

        List<string> keys = [];
        await foreach (Coordinator.Client.ConfigEntry listed in client.Configuration.ListAsync("list/", new() { PageSize = 1 }).Take(3))
            keys.Add(listed.Key);

        Assert.Equal(["list/0", "list/1", "list/2"], keys);
        Assert.Equal([1, 1, 1], asked);
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => client.Configuration.SnapshotAsync("", new() { PageSize = 0 }));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => client.Configuration.SnapshotAsync("", new() { PageSize = 1001 }));
    }

    [Fact]
    public async Task The_largest_values_go_both_ways_while_keep_alives_and_locks_go_on()
    {
        RecordedLog log = new();
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo, options => options.LoggerFactory = log);
        byte[] value = new byte[Limits.ValueBytesMax];
        new Random(1).NextBytes(value);
        Task<ConfigRevision>[] puts =
            [.. Enumerable.Range(0, 8).Select(i => client.Configuration.PutAsync($"big/{i}", value))];
        await using LockHandle handle = await client.Locks.AcquireAsync("a", Patience);
        await Task.WhenAll(puts);
        Coordinator.Client.ConfigEntry entry = (await client.Configuration.GetAsync("big/7"))!;
        Assert.True(entry.Value.Span.SequenceEqual(value));
        Assert.True(silo.Accepted == 1, string.Join('\n', log.Lines.Select(line => line.Text)));
        await Assert.ThrowsAsync<ArgumentException>(
            () => client.Configuration.PutAsync("big/8", new byte[Limits.ValueBytesMax + 1]));
    }

    [Fact]
    public async Task What_is_open_when_the_connection_breaks_is_done_once_all_the_same()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo);
        await client.Configuration.PutAsync("k", "0");
        int executed = silo.Look(cluster => cluster.Executed);
        int seen = 0;
        silo.Intercept = (frame, _) =>
        {
            // The first put is executed and its answer lost with the connection.
            if (frame.Command?.PutConfig is null || Interlocked.Increment(ref seen) > 1)
                return false;
            silo.Look(cluster =>
            {
                cluster.Execute(frame.Command, _ => { });
                return 0;
            });
            silo.Break();
            return true;
        };
        Assert.Equal(new ConfigRevision(2, 2), await client.Configuration.PutAsync("k", "1"));
        Assert.Equal(2, seen);
        Assert.Equal(2, silo.Accepted);
        Assert.Equal(executed + 1, silo.Look(cluster => cluster.Executed));
    }

    [Fact]
    public async Task A_wait_goes_on_across_a_broken_connection_and_keeps_its_place()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient first = Connect(silo);
        await using CoordinatorClient second = Connect(silo);
        LockHandle held = await first.Locks.AcquireAsync("a", Patience);
        TaskCompletionSource queued = new();
        silo.Intercept = (frame, _) =>
        {
            if (frame.Command?.AcquireLock is not null)
                queued.TrySetResult();
            return false;
        };
        Task<LockHandle> waiting = second.Locks.AcquireAsync("a", Timeout.InfiniteTimeSpan);
        await queued.Task.WaitAsync(Patience);
        silo.Break();
        await held.ReleaseAsync();
        await using LockHandle handle = await waiting.WaitAsync(Patience);
        Assert.True(handle.FencingToken > held.FencingToken);
    }

    [Fact]
    public async Task A_half_open_connection_is_noticed_and_the_next_silo_takes_over()
    {
        FakeCluster cluster = new();
        await using FakeSilo first = await FakeSilo.StartAsync(cluster);
        await using FakeSilo second = await FakeSilo.StartAsync(cluster);
        await using CoordinatorClient client = new(new CoordinatorClientOptions
        {
            Endpoints = [first.Address, second.Address],
            // A quarter of it is what each connection has.
            SessionTtl = TimeSpan.FromSeconds(12),
            RequestTimeout = Patience,
        });
        await using LockHandle handle = await client.Locks.AcquireAsync("a", Patience);
        first.IsDeaf = true;
        await client.Configuration.PutAsync("k", "v");
        Assert.Equal((1, 1), (first.Accepted, second.Accepted));
        Assert.False(handle.LostToken.IsCancellationRequested);
    }

    [Fact]
    public async Task A_silo_that_never_answers_costs_the_request_time_out_and_tells_what_was_tried()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        silo.IsDeaf = true;
        await using CoordinatorClient client = Connect(silo, options => options.RequestTimeout = TimeSpan.FromSeconds(1));
        CoordinatorTimeoutException e = await Assert.ThrowsAsync<CoordinatorTimeoutException>(
            () => client.Configuration.GetAsync("k")).WaitAsync(Patience);
        Assert.Contains(silo.Address, e.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<CoordinatorTimeoutException>(
            () => client.Locks.AcquireAsync("a", Timeout.InfiniteTimeSpan)).WaitAsync(Patience);
    }

    [Fact]
    public async Task A_write_left_without_an_answer_is_unknown()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        // Long enough for it to be sent.
        await using CoordinatorClient client = Connect(silo, options => options.RequestTimeout = TimeSpan.FromSeconds(3));
        silo.Intercept = (frame, _) => frame.Command?.PutConfig is not null;
        CoordinatorOutcomeUnknownException e = await Assert.ThrowsAsync<CoordinatorOutcomeUnknownException>(
            () => client.Configuration.PutAsync("k", "v")).WaitAsync(Patience);
        Assert.Equal(ErrorCode.OutcomeUnknown, e.Code);
    }

    [Theory]
    [InlineData(new byte[] { 1, 2, 3 })]
    [InlineData(new byte[] { 255, 255, 255, 255, 0 })]
    [InlineData(new byte[] { 2, 0, 0, 0, 255, 255 })]
    public async Task What_can_not_be_read_ends_the_connection_and_a_good_one_follows(byte[] garbage)
    {
        RecordedLog log = new();
        await using FakeSilo silo = await FakeSilo.StartAsync();
        silo.Garbage = connection => connection == 1 ? garbage : null;
        await using CoordinatorClient client = Connect(silo, options => options.LoggerFactory = log);
        await client.Configuration.PutAsync("k", "v").WaitAsync(Patience);
        Assert.Equal(2, silo.Accepted);
        Assert.Contains(log.Lines, line => line.Id == 4001 && line.Text.Contains("can't be read", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_message_over_the_limit_ends_the_connection()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        silo.Garbage = _ => new byte[Limits.MessageBytesMax + 1];
        await using CoordinatorClient client = Connect(silo, options => options.RequestTimeout = TimeSpan.FromSeconds(4));
        Task<ConfigRevision> put = client.Configuration.PutAsync("k", "v");
        CoordinatorTimeoutException e = await Assert.ThrowsAsync<CoordinatorTimeoutException>(() => put).WaitAsync(Patience);
        Assert.Contains("over 65536 bytes", e.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cancelled_wait_ends_at_once_and_a_late_grant_is_given_back()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient first = Connect(silo);
        await using CoordinatorClient second = Connect(silo);
        LockHandle held = await first.Locks.AcquireAsync("a", Patience);
        TaskCompletionSource cancelSeen = new();
        TaskCompletionSource queued = new();
        using CancellationTokenSource cancellation = new();
        silo.Intercept = (frame, _) =>
        {
            if (frame.Command?.AcquireLock is not null)
                queued.TrySetResult();
            if (frame.Command?.CancelWait is null)
                return false;
            // Lost on the way: it has to come again.
            return cancelSeen.TrySetResult();
        };
        Task<LockHandle> waiting = second.Locks.AcquireAsync("a", Timeout.InfiniteTimeSpan, cancellation.Token);
        await queued.Task.WaitAsync(Patience);
        await cancellation.CancelAsync();
        OperationCanceledException e =
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting).WaitAsync(Patience);
        Assert.Equal(cancellation.Token, e.CancellationToken);

        await cancelSeen.Task.WaitAsync(Patience);
        await held.ReleaseAsync();
        silo.Break();
        await using LockHandle? again = await first.Locks.TryAcquireAsync("a", Patience).WaitAsync(Patience);
        Assert.NotNull(again);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task After_a_jump_of_the_wall_clock_whoever_asks_for_the_lock_hears_what_the_cluster_says(bool isKept)
    {
        ManualTime time = new();
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo, options => options.TimeProvider = time);
        LockHandle handle = await client.Locks.AcquireAsync("a", Patience);
        if (!isKept)
        {
            silo.Look(cluster =>
            {
                cluster.End(cluster.Sessions[handle.SessionId]);
                return 0;
            });
        }
        // The client may notice the jump by itself, and ask.
        TaskCompletionSource looked = new();
        silo.Intercept = (_, _) => !looked.Task.Wait(Patience);
        time.JumpWall(TimeSpan.FromHours(1));
        Assert.True(handle.ValidUntil < time.GetUtcNow());
        looked.SetResult();
        Assert.Equal(isKept, handle.IsHeld);
        Assert.Equal(isKept, handle.ValidUntil > time.GetUtcNow());
        Assert.Equal(!isKept, handle.LostToken.IsCancellationRequested);
        await handle.ReleaseAsync();
        Assert.False(handle.IsHeld);
    }

    [Fact]
    public async Task Whoever_asks_for_a_lock_right_after_a_pause_hears_of_the_loss_though_no_thread_has_noticed_it()
    {
        StoppedTime time = new();
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo, options => options.TimeProvider = time);
        silo.Intercept = (frame, writer) => frame.Command?.AcquireLease is not null && writer.TryWrite(new ServerFrame
        {
            CorrelationId = frame.CorrelationId,
            Command = new CommandAnswer { Result = new CommandResult { Outcome = Outcome.Granted, Token = 42 } },
        });
        LockHandle handle = await client.Locks.AcquireAsync("a", Patience);
        LeaseHandle lease = await client.Leases.AcquireAsync("b", "me", TimeSpan.FromSeconds(10));
        handle.ThrowIfLost();
        lease.ThrowIfLost();
        time.Pass(TimeSpan.FromSeconds(10));
        Assert.Throws<OperationCanceledException>(handle.ThrowIfLost);
        Assert.Throws<OperationCanceledException>(lease.ThrowIfLost);
        Assert.False(handle.IsHeld);
        Assert.False(lease.IsHeld);
    }

    [Fact]
    public async Task The_lost_token_fires_while_the_clients_loop_is_blocked_by_its_log()
    {
        using ManualResetEventSlim unblock = new();
        await using FakeSilo silo = await FakeSilo.StartAsync();
        TaskCompletionSource blocked = new(), acquired = new();
        await using CoordinatorClient client = Connect(silo, options =>
        {
            options.SessionTtl = TimeSpan.FromSeconds(1);
            options.LoggerFactory = new RecordedLog(level =>
            {
                // A slow first connection is warned of too.
                if (level < LogLevel.Warning || !acquired.Task.IsCompleted || unblock.IsSet)
                    return;
                blocked.TrySetResult();
                unblock.Wait(Patience);
            });
        });
        LockHandle handle = await client.Locks.AcquireAsync("a", Patience);
        acquired.SetResult();
        TaskCompletionSource lost = new();
        using CancellationTokenRegistration registration = handle.LostToken.Register(() => lost.TrySetResult());
        silo.Break();
        await blocked.Task.WaitAsync(Patience);
        await lost.Task.WaitAsync(Patience);
        unblock.Set();
        await handle.ReleaseAsync().WaitAsync(Patience);
        await using LockHandle next = await client.Locks.AcquireAsync("a", Patience);
        Assert.NotEqual(handle.SessionId, next.SessionId);
    }

    [Fact]
    public async Task A_session_ended_by_the_cluster_takes_its_locks_and_the_next_acquire_has_a_new_one()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo);
        LockHandle old = await client.Locks.AcquireAsync("a", Patience);
        silo.Intercept = (frame, writer) =>
        {
            if (frame.Query is not null)
                writer.TryWrite(new ServerFrame { SessionEnded = new SessionEnded { SessionId = old.SessionId } });
            return false;
        };
        await client.Configuration.GetAsync("k");
        Assert.True(old.LostToken.IsCancellationRequested);
        silo.Look(cluster =>
        {
            cluster.End(cluster.Sessions[old.SessionId]);
            return 0;
        });
        await using LockHandle next = await client.Locks.AcquireAsync("a", Patience);
        Assert.True(next.FencingToken > old.FencingToken);
        Assert.NotEqual(old.SessionId, next.SessionId);
        await old.DisposeAsync();
        Assert.Single(silo.Look(cluster => cluster.Held.ToArray()));
    }

    [Fact]
    public async Task A_hundred_workers_share_one_connection_and_its_messages()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient client = Connect(silo);
        ConcurrentDictionary<string, long> tokens = [];
        await Task.WhenAll(Enumerable.Range(0, 100).Select(worker => Task.Run(async () =>
        {
            for (int i = 0; i < 50; i++)
            {
                string name = $"lock/{worker % 30}";
                await using LockHandle handle = await client.Locks.AcquireAsync(name, Patience);
                tokens.AddOrUpdate(name, handle.FencingToken, (_, last) =>
                {
                    Assert.True(handle.FencingToken > last);
                    return handle.FencingToken;
                });
            }
        }))).WaitAsync(Patience);
        Assert.Equal(1, silo.Accepted);
        Assert.InRange(silo.Messages, 1, 9_000);
        Assert.Empty(silo.Look(cluster => cluster.Held.ToArray()));
    }

    [Fact]
    public async Task A_client_without_a_free_wait_slot_still_acquires_a_free_lock_and_writes()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        await using CoordinatorClient other = Connect(silo);
        LockHandle a = await other.Locks.AcquireAsync("a", Patience);
        LockHandle b = await other.Locks.AcquireAsync("b", Patience);
        await using CoordinatorClient client = Connect(silo, options => options.OpenRequestsMax = 2);

        // All but the first stand in the client's own line.
        Task<LockHandle>[] jammed = [.. Enumerable.Range(0, 20).Select(_ => client.Locks.AcquireAsync("a", Patience))];
        Task<LockHandle> second = client.Locks.AcquireAsync("b", Patience);
        await (await client.Locks.AcquireAsync("c", Patience)).ReleaseAsync();
        await client.Configuration.PutAsync("k", "v");

        await a.ReleaseAsync();
        await b.ReleaseAsync();
        await (await second).ReleaseAsync();
        foreach (Task<LockHandle> waiting in jammed)
            await (await waiting).ReleaseAsync();
    }

    [Fact]
    public async Task Bad_names_waits_keys_and_options_are_refused_before_anything_is_sent()
    {
        await using CoordinatorClient client = new("http://127.0.0.1:1");
        await Assert.ThrowsAsync<ArgumentException>(() => client.Locks.AcquireAsync("a//b", Patience));
        await Assert.ThrowsAsync<ArgumentException>(() => client.Locks.TryAcquireAsync(""));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            () => client.Locks.AcquireAsync("a", TimeSpan.FromSeconds(-1)));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            () => client.Locks.AcquireAsync("a", Limits.WaitMax + TimeSpan.FromSeconds(1)));
        await Assert.ThrowsAsync<ArgumentException>(() => client.Configuration.PutAsync("..", "v"));
        await Assert.ThrowsAsync<ArgumentException>(() => client.Configuration.PutAsync("k", "v", new() { ContentType = "a\nb" }));
        await Assert.ThrowsAnyAsync<ArgumentException>(() => client.Configuration.PutAsync("k", "\ud800"));
        await Assert.ThrowsAsync<ArgumentException>(async () =>
        {
            await foreach (Coordinator.Client.ConfigEntry _ in client.Configuration.ListAsync("\0"))
                Assert.Fail("Nothing should be listed.");
        });
        Assert.Throws<ArgumentException>(() => new CoordinatorClient("127.0.0.1:7400"));
        Assert.Throws<ArgumentOutOfRangeException>(
            () => new CoordinatorClient(new CoordinatorClientOptions { SessionTtl = TimeSpan.FromMilliseconds(499) }));
        Assert.Throws<ArgumentOutOfRangeException>(
            () => new CoordinatorClient(new CoordinatorClientOptions { RequestTimeout = TimeSpan.Zero }));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Timeout.Infinite)]
    public async Task An_acquire_fails_with_the_reason_if_MaxHold_keeps_expiring_before_the_grant_arrives(int waitMs)
    {
        StoppedTime time = new();
        await using FakeSilo silo = await FakeSilo.StartAsync();
        // Less than 100 ms remain of a second.
        await using CoordinatorClient client = Connect(silo, options =>
        {
            options.TimeProvider = time;
            options.DriftMarginRatio = 0.49;
            options.DriftMargin = TimeSpan.FromMilliseconds(411);
        });
        int acquires = 0;
        silo.Intercept = (frame, _) =>
        {
            if (frame.Command?.AcquireLock is not null)
            {
                acquires++;
                time.Pass(TimeSpan.FromMilliseconds(100));
            }
            return false;
        };
        AcquireOptions brief = new() { MaxHold = TimeSpan.FromSeconds(1), Wait = TimeSpan.FromMilliseconds(waitMs) };

        CoordinatorException failure = await Assert.ThrowsAsync<CoordinatorException>(() => client.Locks.TryAcquireAsync("a", brief).WaitAsync(Patience));

        Assert.Equal((ErrorCode.InvalidHoldTime, 3), (failure.Code, acquires));
        Assert.Contains("Increase MaxHold", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Nobody_listening_is_named_in_the_time_out()
    {
        await using CoordinatorClient client = new(new CoordinatorClientOptions
        {
            Endpoints = ["http://127.0.0.1:1"],
            RequestTimeout = TimeSpan.FromMilliseconds(300),
        });
        CoordinatorTimeoutException e = await Assert.ThrowsAsync<CoordinatorTimeoutException>(
            () => client.Locks.TryAcquireAsync("a")).WaitAsync(Patience);
        Assert.Contains("127.0.0.1:1", e.Message, StringComparison.Ordinal);
    }
}
