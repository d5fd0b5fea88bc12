using System.Diagnostics;
using Coordinator.Client;

namespace Coordinator.Tests.Guarantees.Callers;

/// <summary>Checks the guarantees of locks for every API in <see cref="CallerCluster.Adapters"/>.</summary>
[Trait("Category", "Slow")]
public sealed class CallerContractTests(CallerCluster cluster) : IClassFixture<CallerCluster>
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    /// <summary>A TTL and wait that outlasts every test, so that no expiry hides an abandoned grant or wait.</summary>
    private static readonly TimeSpan Unexpiring = TimeSpan.FromMinutes(30);

    private static readonly TimeSpan[] ShortWaits = [TimeSpan.Zero, TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(20)];

    private readonly string _name = $"callers/{Guid.NewGuid():N}";

    public static TheoryData<string> Apis => [.. CallerCluster.Adapters.Keys];

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task Holders_exclude_each_other_and_receive_increasing_tokens(string api)
    {
        await using ILockCaller first = await ConnectAsync(api), second = await ConnectAsync(api);
        int holders = 0;
        long lastToken = 0;

        // Tasks that share a caller must also exclude each other.
        await Task.WhenAll(new[] { first, first, second, second }.Select(async caller =>
        {
            for (int i = 0; i < 10; i++)
            {
                CallerGrant grant = await GrantedAsync(caller.TryAcquireAsync(_name, Unexpiring));
                Assert.Equal(1, Interlocked.Increment(ref holders));
                Assert.True(Interlocked.Exchange(ref lastToken, grant.FencingToken) < grant.FencingToken);
                Assert.Equal(grant.FencingToken, await HolderAsync(_name));
                Interlocked.Decrement(ref holders);
                await grant.ReleaseAsync();
            }
        }));
    }

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task Waiters_are_served_in_arrival_order_also_after_a_lost_connection(string api)
    {
        await using ILockCaller first = await ConnectAsync(api), second = await ConnectAsync(api), third = await ConnectAsync(api);
        await using LockHandle blocker = await BlockAsync(_name);
        Queue<Task<CallerGrant?>> waits = [];
        foreach (ILockCaller caller in new[] { first, second, third })
        {
            waits.Enqueue(caller.TryAcquireAsync(_name, Unexpiring));
            await UntilWaitingAsync(_name, waits.Count);
        }

        first.HoldResponses();
        first.ResumeResponses(discardsHeld: true);
        await blocker.ReleaseAsync();

        while (waits.Count > 0)
        {
            Assert.Same(waits.Peek(), await Task.WhenAny(waits).WaitAsync(WaitTimeout));
            await (await GrantedAsync(waits.Dequeue())).ReleaseAsync();
        }
    }

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task An_acquire_whose_response_is_lost_executes_once(string api)
    {
        await using ILockCaller caller = await ConnectAsync(api);
        (Task<CallerGrant?> acquiring, long token) = await GrantWithoutResponseAsync(caller, CancellationToken.None);

        caller.ResumeResponses(discardsHeld: true);

        CallerGrant grant = await GrantedAsync(acquiring);
        Assert.Equal(token, grant.FencingToken);
        await grant.ReleaseAsync();
        await UntilUnusedAsync(_name);
    }

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task A_canceled_wait_leaves_the_queue(string api)
    {
        await using ILockCaller caller = await ConnectAsync(api);
        await using LockHandle blocker = await BlockAsync(_name);
        using CancellationTokenSource cancellation = new();
        Task<CallerGrant?> acquiring = caller.TryAcquireAsync(_name, Unexpiring, cancellation.Token);
        await UntilWaitingAsync(_name, 1);

        await cancellation.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => acquiring.WaitAsync(WaitTimeout));
        await UntilWaitingAsync(_name, 0);
        Assert.Equal(blocker.FencingToken, await HolderAsync(_name));
    }

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task An_acquire_that_is_canceled_while_its_grant_is_in_transit_keeps_no_lock(string api)
    {
        await using ILockCaller caller = await ConnectAsync(api);
        foreach (bool isResponseLost in (bool[])[false, true])
        {
            using CancellationTokenSource cancellation = new();
            (Task<CallerGrant?> acquiring, _) = await GrantWithoutResponseAsync(caller, cancellation.Token);

            await cancellation.CancelAsync();
            caller.ResumeResponses(isResponseLost);

            await ReleaseUnlessCanceledAsync(acquiring);
            await UntilUnusedAsync(_name);
        }
    }

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task An_acquire_that_is_canceled_at_any_moment_keeps_no_lock(string api)
    {
        await using ILockCaller caller = await ConnectAsync(api);
        await ReleaseUnlessCanceledAsync(caller.TryAcquireAsync(_name, Unexpiring, new CancellationToken(canceled: true)));
        // The delays grow from 10 microseconds to 50 ms, to reach each step of an acquire on any machine.
        for (double delayUs = 10; delayUs < 50_000; delayUs *= 1.2)
        {
            using CancellationTokenSource cancellation = new();
            long startedAt = Stopwatch.GetTimestamp();
            Task<CallerGrant?> acquiring = caller.TryAcquireAsync(_name, Unexpiring, cancellation.Token);
            while (!acquiring.IsCompleted && Stopwatch.GetElapsedTime(startedAt).TotalMicroseconds < delayUs)
                await Task.Yield();

            await cancellation.CancelAsync();

            await ReleaseUnlessCanceledAsync(acquiring);
            await UntilUnusedAsync(_name);
        }
    }

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task A_cancellation_after_the_grant_does_not_release_the_lock(string api)
    {
        await using ILockCaller caller = await ConnectAsync(api);
        using CancellationTokenSource cancellation = new();
        CallerGrant grant = await GrantedAsync(caller.TryAcquireAsync(_name, Unexpiring, cancellation.Token));

        await cancellation.CancelAsync();

        // The second acquire follows any release that the cancellation has sent.
        await (await GrantedAsync(caller.TryAcquireAsync($"{_name}/other", Unexpiring))).ReleaseAsync();
        Assert.Equal(grant.FencingToken, await HolderAsync(_name));
        await grant.ReleaseAsync();
    }

    [Theory]
    [MemberData(nameof(Apis))]
    public async Task Not_acquired_is_reported_only_after_a_conflict(string api)
    {
        await using ILockCaller caller = await ConnectAsync(api);
        await using LockHandle blocker = await BlockAsync(_name);
        foreach (TimeSpan wait in ShortWaits)
        {
            Assert.Null(await UntilRespondedAsync(caller, () => _name, wait));
            // Under this load, a short wait ends before the cluster has seen the request.
            await Task.WhenAll(Enumerable.Range(0, 30).Select(async _ =>
                await (await GrantedAsync(UntilRespondedAsync(caller, () => $"{_name}/{Guid.NewGuid():N}", wait))).ReleaseAsync()));
        }
        await UntilWaitingAsync(_name, 0);
    }

    [Fact]
    public Task A_caller_that_dies_while_it_waits_does_not_block_later_waiters() => Task.WhenAll(CallerCluster.Adapters.Keys.Select(async api =>
    {
        string name = $"{_name}/{api}";
        await using LockHandle blocker = await BlockAsync(name);
        await using ILockCaller successor = await ConnectAsync(api), dying = await ConnectAsync(api, new CoordinatorClientOptions().SessionTtl);
        // The result of a dead caller does not matter.
        _ = dying.TryAcquireAsync(name, Unexpiring);
        await UntilWaitingAsync(name, 1);

        await dying.KillAsync();
        await blocker.ReleaseAsync();

        await (await GrantedAsync(successor.TryAcquireAsync(name, Unexpiring), api)).ReleaseAsync();
        await UntilUnusedAsync(name);
    }));

    [Fact]
    public async Task An_explicit_wait_outlasts_an_outage_which_is_never_reported_as_a_conflict()
    {
        TaskCompletionSource stopped = new(), restarted = new();
        Dictionary<string, Task> callers = CallerCluster.Adapters.Keys.ToDictionary(api => $"{_name}/{api}", CallAsync);
        foreach ((string name, Task calls) in callers)
            await await Task.WhenAny(calls, UntilWaitingAsync(name, 1));

        await cluster.Database.StopAsync();
        stopped.SetResult();
        // The outage exceeds the default timeouts of a request, of the search for a leader, and their sum.
        await Task.Delay(2 * new CoordinatorClientOptions().RequestTimeout);
        await cluster.Database.StartAsync();
        restarted.SetResult();

        await Task.WhenAll(callers.Values);

        async Task CallAsync(string api)
        {
            string name = $"{_name}/{api}";
            await using ILockCaller connected = await ConnectAsync(api), fresh = await ConnectAsync(api);
            await using LockHandle blocker = await BlockAsync(name);
            Task<CallerGrant?> queued = connected.TryAcquireAsync(name, Unexpiring);
            await stopped.Task;
            Task<CallerGrant?>[] acquires =
            [
                queued,
                fresh.TryAcquireAsync($"{name}/free", Unexpiring),
                .. ShortWaits.Select(wait => UntilRespondedAsync(connected, () => $"{name}/{Guid.NewGuid():N}", wait)),
            ];
            await restarted.Task;
            await blocker.ReleaseAsync();
            foreach (Task<CallerGrant?> acquiring in acquires)
                await (await GrantedAsync(acquiring, api)).ReleaseAsync();
        }
    }

    private static async Task<CallerGrant> GrantedAsync(Task<CallerGrant?> acquiring, string api = "tested")
    {
        await UntilAsync(() => acquiring.IsCompleted, $"the acquire of the {api} API returns");
        CallerGrant? grant = await acquiring;
        Assert.True(grant is not null, $"The {api} API reported \"not acquired\" without a conflict.");
        return grant;
    }

    private static async Task ReleaseUnlessCanceledAsync(Task<CallerGrant?> acquiring)
    {
        if (await Record.ExceptionAsync(() => acquiring.WaitAsync(WaitTimeout)) is not OperationCanceledException)
            await (await GrantedAsync(acquiring)).ReleaseAsync();
    }

    /// <summary>Returns the first result other than an outage or the grace period that follows it.</summary>
    private static async Task<CallerGrant?> UntilRespondedAsync(ILockCaller caller, Func<string> nextName, TimeSpan wait)
    {
        CallerGrant? grant = null;
        await UntilAsync(
            async () =>
            {
                try
                {
                    grant = await caller.TryAcquireAsync(nextName(), wait).WaitAsync(WaitTimeout);
                    return true;
                }
                catch (Exception e) when (caller.IsOutage(e) || e.Message.Contains(nameof(ErrorCodes.GrantsHeldBack), StringComparison.Ordinal))
                {
                    return false;
                }
            },
            "the cluster responds");
        return grant;
    }

    /// <summary>Lets the cluster grant the lock to a caller, and withholds the response.</summary>
    private async Task<(Task<CallerGrant?> Acquiring, long Token)> GrantWithoutResponseAsync(ILockCaller caller, CancellationToken cancellationToken)
    {
        await using LockHandle blocker = await BlockAsync(_name);
        Task<CallerGrant?> acquiring = caller.TryAcquireAsync(_name, Unexpiring, cancellationToken);
        await UntilWaitingAsync(_name, 1);
        caller.HoldResponses();
        await blocker.ReleaseAsync(CancellationToken.None);
        long token = await HolderAsync(_name);
        Assert.False(acquiring.IsCompleted);
        return (acquiring, token);
    }

    private Task<ILockCaller> ConnectAsync(string api, TimeSpan? ttl = null) => CallerCluster.Adapters[api](cluster, ttl ?? Unexpiring);

    private Task<LockHandle> BlockAsync(string name) => cluster.Observer.Locks.AcquireAsync(name, WaitTimeout);

    private async Task<long> HolderAsync(string name) => Assert.Single((await cluster.Observer.Locks.DescribeAsync(name))?.Holders ?? []).FencingToken;

    private Task UntilWaitingAsync(string name, int waiters) =>
        UntilAsync(async () => (await cluster.Observer.Locks.DescribeAsync(name))?.Waiters.Count == waiters, $"'{name}' has {waiters} waiters");

    private Task UntilUnusedAsync(string name) =>
        UntilAsync(async () => await cluster.Observer.Locks.DescribeAsync(name) is null, $"'{name}' has no holder or waiter");
}
