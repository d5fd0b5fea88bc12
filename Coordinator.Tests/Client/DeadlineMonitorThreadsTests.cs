using Coordinator.Client.Connection.Loop;

namespace Coordinator.Tests.Client;

public sealed class DeadlineMonitorThreadsTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Tokens_are_canceled_even_if_callbacks_block_and_no_more_threads_can_be_started(int maxThreads)
    {
        using ManualResetEventSlim unblock = new();
        int started = 0;
        DeadlineMonitorThreads threads = new(thread =>
        {
            if (started == maxThreads)
                throw new InsufficientMemoryException("There is none left.");
            started++;
            thread.UnsafeStart();
        });
        CancellationTokenSource[] sources = [.. Enumerable.Range(0, 4).Select(_ => new CancellationTokenSource())];
        foreach (CancellationTokenSource source in sources)
        {
            source.Token.Register(unblock.Wait);
            threads.Cancel(source);
        }

        foreach (CancellationTokenSource source in sources)
            await Task.Factory.StartNew(() => DeadlineMonitorThreads.AwaitCancelled(source), TaskCreationOptions.LongRunning).WaitAsync(WaitTimeout);

        Assert.Equal(maxThreads, started);
        unblock.Set();
    }

    [Fact]
    public void Canceling_a_token_does_not_check_the_deadlines_of_all_other_sessions()
    {
        const int Sessions = 200;
        CountingTime time = new();
        ClientClock clock = new(time);
        DeadlineMonitorThreads threads = new(thread => thread.UnsafeStart());
        LostTokenMonitor[] monitors =
            [.. Enumerable.Range(0, Sessions).Select(_ => new LostTokenMonitor(clock, null, null, WaitTimeout, clock, (_, _) => { }))];
        Array.ForEach(monitors, threads.Watch);

        for (int i = 0; i < Sessions; i++)
        {
            using CancellationTokenSource source = new();
            using ManualResetEventSlim canceled = new();
            source.Token.Register(canceled.Set);
            threads.Cancel(source);
            Assert.True(canceled.Wait(WaitTimeout));
        }

        Assert.InRange(time.Readings, Sessions, 5 * Sessions);
        Array.ForEach(monitors, threads.Forget);
    }

    /// <summary>A stopped clock that counts how often a deadline is checked against it.</summary>
    private sealed class CountingTime : TimeProvider
    {
        private int _readings;

        public int Readings => Volatile.Read(ref _readings);

        public override long GetTimestamp() => 0;

        public override DateTimeOffset GetUtcNow()
        {
            Interlocked.Increment(ref _readings);
            return DateTimeOffset.UnixEpoch;
        }
    }
}
