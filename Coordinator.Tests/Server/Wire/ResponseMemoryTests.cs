using Coordinator.Peers.Memory;

namespace Coordinator.Tests.Server.Wire;

public sealed class ResponseMemoryTests
{
    [Fact]
    public async Task Requests_get_response_buffer_capacity_in_arrival_order()
    {
        ResponseMemoryBudget room = new(10);
        using ResponseMemoryBudget.Share first = room.Open(), large = room.Open(), small = room.Open();
        Assert.True(first.TryReserve(6));
        Task waiting = large.ReserveAsync(5, CancellationToken.None);

        // The small request would fit, but admitting it could starve the large one.
        Assert.False(small.TryReserve(1));
        Task last = small.ReserveAsync(1, CancellationToken.None);
        Assert.False(waiting.IsCompleted || last.IsCompleted);

        first.Dispose();
        await Task.WhenAll(waiting, last).WaitAsync(HttpTestSilo.WaitTimeout);
        using ResponseMemoryBudget.Share next = room.Open();
        Assert.False(next.TryReserve(5));
        Assert.True(next.TryReserve(4));
    }

    [Fact]
    public async Task A_request_larger_than_the_total_capacity_is_served_alone()
    {
        ResponseMemoryBudget room = new(10);
        using ResponseMemoryBudget.Share one = room.Open(), huge = room.Open();
        Assert.True(one.TryReserve(1));
        Assert.False(huge.TryReserve(11));
        Task waiting = huge.ReserveAsync(11, CancellationToken.None);
        one.Dispose();
        await waiting.WaitAsync(HttpTestSilo.WaitTimeout);
        Assert.False(one.TryReserve(1));
    }

    [Fact]
    public async Task Canceling_a_waiting_request_lets_the_next_request_reserve_the_buffer_capacity()
    {
        ResponseMemoryBudget room = new(10);
        using CancellationTokenSource leaving = new();
        using ResponseMemoryBudget.Share first = room.Open(), left = room.Open(), next = room.Open();
        Assert.True(first.TryReserve(6));
        Task waiting = left.ReserveAsync(9, leaving.Token);
        Task behind = next.ReserveAsync(4, CancellationToken.None);
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        await behind.WaitAsync(HttpTestSilo.WaitTimeout);

        first.Dispose();
        next.Dispose();
        Assert.True(left.TryReserve(10));
    }
}
