using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Client.Connection.Loop;
using Coordinator.Client.Connection.Transports;
using Coordinator.Client.Machine;
using Coordinator.Client.Machine.Grants;
using Coordinator.Client.Machine.Operations;
using Coordinator.Contracts;
using Coordinator.Transport.Channels;
using Coordinator.Transport.Framing;

namespace Coordinator.Tests.Client;

/// <summary>Tests that a burst of a client's own calls does not delay its keep-alives and lease renewals.</summary>
public sealed class BurstTests
{
    private const int Burst = 5_000;
    private const int ServerLimit = 1_024;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_session_is_renewed_while_a_burst_of_calls_fails(bool isCanceled)
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        FrozenTimeProvider time = new();
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [silo.Address], TimeProvider = time });
        await using LockHandle held = await client.Locks.AcquireAsync("held", WaitTimeout);
        // A keep-alive is due after 3.3 s.
        time.Pass(TimeSpan.FromSeconds(1));
        DateTimeOffset validUntil = held.ValidUntil;
        silo.Intercept = (frame, _) => frame.Command is { AcquireLock: not null } or { CancelWait: not null };

        int failed = 0;
        TaskCompletionSource<bool> isRenewed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        void OnFailure()
        {
            int number = Interlocked.Increment(ref failed);
            if (number == 1)
                time.Pass(TimeSpan.FromSeconds(isCanceled ? 2.4 : 0.4));
            if (number == Burst / 2)
                isRenewed.SetResult(SpinWait.SpinUntil(() => held.ValidUntil > validUntil + TimeSpan.FromSeconds(1), WaitTimeout));
        }

        using CancellationTokenSource cancellation = new();
        Task burst = ClientThreadObserver.RunAsync(
            () => Task.WhenAll(Enumerable.Range(0, Burst).Select(i => client.Locks.AcquireAsync($"burst/{i}", TimeSpan.FromSeconds(1), cancellation.Token))),
            OnFailure);
        // The client handles calls in order, so it has begun the whole burst when this read returns.
        await client.Configuration.GetAsync("key");

        if (isCanceled)
            await cancellation.CancelAsync();
        else
            time.Pass(TimeSpan.FromSeconds(2));
        // The timers of this clock never fire, so another call must wake the client.
        await client.Configuration.GetAsync("key");

        Assert.True(await isRenewed.Task.WaitAsync(2 * WaitTimeout));
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => burst.WaitAsync(WaitTimeout));
        Assert.True(held.IsHeld);
    }

    [Fact]
    public async Task A_lost_connection_is_replaced_before_a_backlog_of_calls_has_been_handled()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        SlowClock time = new();
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [silo.Address], TimeProvider = time });
        await using LockHandle held = await client.Locks.AcquireAsync("held", WaitTimeout);
        DateTimeOffset validUntil = held.ValidUntil;
        silo.Intercept = (frame, _) => frame.Command?.AcquireLock is not null;

        // At this speed, the backlog outlasts the session's TTL.
        using CancellationTokenSource cancellation = new();
        time.IsSlow = true;
        Task burst = Task.WhenAll(Enumerable.Range(0, 3 * Burst).Select(i => client.Locks.AcquireAsync($"burst/{i}", WaitTimeout, cancellation.Token)));
        silo.Break();
        while (held.IsHeld && (silo.Accepted == 1 || held.ValidUntil <= validUntil + TimeSpan.FromSeconds(1)))
            await Task.Delay(TimeSpan.FromMilliseconds(10));

        time.IsSlow = false;
        Assert.True(held.IsHeld);
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => burst.WaitAsync(WaitTimeout));
    }

    [Fact]
    public void Connection_events_overtake_only_the_calls_beyond_a_batch()
    {
        ClientLoopInputQueue queue = new();
        queue.Post(new ClientLoopInput(ClientLoopInputKind.Submit, Items: 0));
        queue.Post(new ClientLoopInput(ClientLoopInputKind.Connected));
        for (int i = 1; i < Burst; i++)
            queue.Post(new ClientLoopInput(ClientLoopInputKind.Submit, Items: i));
        queue.Post(new ClientLoopInput(ClientLoopInputKind.Received));
        queue.Post(new ClientLoopInput(ClientLoopInputKind.Disconnected));

        List<ClientLoopInput> taken = [.. queue.TakeBatch(skipsBacklog: false)];
        Assert.Equal(ClientLoopInputKind.Connected, taken[1].Kind);
        Assert.Equal([ClientLoopInputKind.Received, ClientLoopInputKind.Disconnected], taken[^2..].Select(input => input.Kind));

        queue.Post(new ClientLoopInput(ClientLoopInputKind.TakeoverProof));
        Assert.Equal(ClientLoopInputKind.TakeoverProof, Assert.Single(queue.TakeBatch(skipsBacklog: true)).Kind);

        while (queue.TakeBatch(skipsBacklog: false) is { Count: > 0 } batch)
            taken.AddRange(batch);
        Assert.Equal(Enumerable.Range(0, Burst), taken.Where(input => !input.IsConnectionEvent).Select(input => input.Items));
    }

    [Fact]
    public void Only_a_limited_amount_of_received_frames_waits_for_a_turn()
    {
        ClientLoopInputQueue queue = new();
        for (int i = 0; i < Burst; i++)
            queue.Post(new ClientLoopInput(ClientLoopInputKind.Submit));

        queue.Post(new ClientLoopInput(ClientLoopInputKind.Received, Bytes: ClientLoopInputQueue.MaxFrameBytes - 1));
        Assert.True(queue.CanQueueFrames);
        queue.Post(new ClientLoopInput(ClientLoopInputKind.Received, Bytes: 1));
        Assert.False(queue.CanQueueFrames);

        queue.TakeBatch(skipsBacklog: true);
        Assert.True(queue.CanQueueFrames);
    }

    [Fact]
    public async Task Disposing_the_client_fails_every_call_of_a_burst()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        silo.Intercept = (frame, _) => frame.Command?.AcquireLock is not null;
        CoordinatorClient client = new(silo.Address);
        Task[] burst = [.. Enumerable.Range(0, Burst).Select(i => client.Locks.AcquireAsync($"burst/{i}", WaitTimeout))];

        await client.DisposeAsync();

        foreach (Task call in burst)
            await Assert.ThrowsAsync<ObjectDisposedException>(() => call.WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task Only_keep_alives_and_lease_renewals_overtake_queued_frames()
    {
        using InMemoryMessageChannel channel = new();
        CoordinatorClientOptions options = new()
        {
            Endpoints = { "http://127.0.0.1:1" },
            OpenSocket = (_, _, _) => Task.FromResult<IMessageChannel>(channel),
        };
        ClientGroupRouter groups = new(options);
        ConnectionSocketPump link = new(1, "http://127.0.0.1:1", options, WaitTimeout, new ClientLoop(groups, 0, groups.Clock));
        link.Start();
        SpinWait.SpinUntil(() => link.IdleTime < TimeSpan.MaxValue);

        link.Send(new ClientFrame { CorrelationId = 1, Command = new Command { PutConfig = new() } });
        link.Send(new ClientFrame { CorrelationId = 2, Command = new Command { ReleaseLock = new() } });
        link.Send(new ClientFrame { CorrelationId = 3, KeepAlive = new() });
        link.Send(new ClientFrame { CorrelationId = 4, Command = new Command { ReleaseLease = new() } });
        link.Send(new ClientFrame { CorrelationId = 5, Command = new Command { RenewLease = new() } });
        link.Write();

        List<ClientFrame> received = [];
        FrameDecoder<ClientFrame> decoder = FrameDecoder.ForSilo();
        byte[] message = new byte[Limits.MessageBytesMax];
        while (received.Count < 5)
        {
            ChannelReadResult read = await channel.OtherEnd.ReceiveAsync(message, CancellationToken.None).AsTask().WaitAsync(WaitTimeout);
            Assert.Null(decoder.Decode(message.AsSpan(0, read.Length), received));
        }
        Assert.Equal([3L, 5L, 1L, 2L, 4L], received.Select(frame => frame.CorrelationId));
    }

    [Fact]
    public void Timeouts_beyond_the_limit_of_a_turn_wait_for_the_next_one_and_keep_alives_continue()
    {
        ClientStateMachineHost host = new();
        host.AcquireNow("held");
        host.Pass(TimeSpan.FromSeconds(3));
        TimeSpan deadline = host.Now.Monotonic + TimeSpan.FromSeconds(0.1);
        object[] callers = [.. Enumerable.Range(0, 10).Select(_ => host.Submit(new QueryOperation(new Query()) { Deadline = deadline }))];
        host.Sent.Clear();

        host.Machine.RequestTimersLeft = 4;
        host.Pass(TimeSpan.FromSeconds(0.5));
        Assert.Equal(4, callers.Count(host.Completed.ContainsKey));
        Assert.Contains(host.Sent, frame => frame.KeepAlive is not null);

        host.Machine.RequestTimersLeft = long.MaxValue;
        host.Pass(TimeSpan.Zero);
        Assert.All(callers, caller => Assert.IsType<CallResult.TimedOut>(host.Completed[caller]));
    }

    [Fact]
    public void A_full_session_is_not_reported_to_a_caller_whose_wait_has_ended()
    {
        ClientStateMachineHost host = new();
        host.AcquireNow("held");
        var (_, caller, acquire) = host.StartAcquire(TimeSpan.FromSeconds(1), "late");
        host.Pass(TimeSpan.FromSeconds(1.5));
        ClientFrame cancel = host.Take(Command.OperationOneofCase.CancelWait);

        host.Respond(acquire, ErrorCode.TooManyHoldings);
        host.Respond(cancel, ErrorCode.NotWaiting);
        host.Respond(host.Take(Command.OperationOneofCase.AcquireLock), ErrorCode.TooManyHoldings);
        host.Respond(host.Take(Command.OperationOneofCase.CreateSession), new CommandResult { Outcome = Outcome.Done, SessionId = 8 });
        host.Respond(host.Take(Command.OperationOneofCase.AcquireLock), Outcome.Granted, token: 43);

        Assert.IsType<CallResult.Acquired>(host.Completed[caller]);
    }

    [Fact]
    public void A_wait_that_a_responsive_cluster_has_not_handled_is_logged_with_the_number_of_open_requests()
    {
        ClientStateMachineHost host = new();
        host.AcquireNow("held");
        var (_, caller, acquire) = host.StartAcquire(TimeSpan.FromMinutes(5), "late");

        // The request waits for its next session. Repeated responses show that the server is not unresponsive.
        for (int second = 0; second < 9; second++)
        {
            host.Sent.Clear();
            host.Respond(acquire, ErrorCode.TooManyHoldings);
            host.Pass(TimeSpan.FromSeconds(1));
            foreach (ClientFrame keepAlive in host.Sent.Where(frame => frame.KeepAlive is not null).ToArray())
                host.RespondToKeepAlive(keepAlive);
        }

        // A late tick, as in a burst, does not count against the connection.
        host.Respond(acquire, ErrorCode.TooManyHoldings);
        host.Pass(TimeSpan.FromSeconds(2));

        Assert.DoesNotContain(caller, host.Completed.Keys);
        Assert.Equal("Open requests of this client: 2.", Assert.Single(host.Logged.OfType<ClientDiagnosticEvent.ClusterAwaited>()).Reason);
    }

    [Fact]
    public void Releases_beyond_the_limit_of_the_server_wait_in_order_and_keep_alives_continue()
    {
        ClientStateMachineHost host = new();
        HeldGrant[] held = [.. Enumerable.Range(0, ServerLimit + 2).Select(i => host.AcquireNow($"burst/{i}").Held)];
        host.Pass(TimeSpan.FromSeconds(3));

        foreach (HeldGrant grant in held)
            host.Submit(new ReleaseOperation(grant));
        ClientFrame[] sent = [.. host.Sent];
        host.Sent.Clear();
        Assert.Equal(ServerLimit, sent.Length);

        host.Pass(TimeSpan.FromSeconds(0.5));
        host.RespondToKeepAlive(host.Take());
        for (int i = 0; i < 2; i++)
        {
            Assert.Empty(host.Sent);
            host.Respond(sent[i], Outcome.Done);
            Assert.Equal($"burst/{ServerLimit + i}", host.Take(Command.OperationOneofCase.ReleaseLock).Command.ReleaseLock.Name);
        }
    }

    /// <summary>Stands for a small CPU quota, because the client reads the clock for each input.</summary>
    /// <remarks>Only those readings advance the clock, so a busy machine does not use up the session's TTL.</remarks>
    private sealed class SlowClock : TimeProvider
    {
        private readonly DateTimeOffset _start = DateTimeOffset.UtcNow;
        private long _milliseconds;

        public bool IsSlow { get; set; }

        public override long TimestampFrequency => 1_000;

        public override long GetTimestamp() => Interlocked.Read(ref _milliseconds);

        public override DateTimeOffset GetUtcNow()
        {
            bool isClientThread = Thread.CurrentThread.Name?.StartsWith("Coordinator client", StringComparison.Ordinal) == true;
            if (IsSlow && isClientThread)
            {
                Thread.Sleep(1);
                Interlocked.Increment(ref _milliseconds);
            }

            return _start.AddMilliseconds(GetTimestamp());
        }
    }
}
