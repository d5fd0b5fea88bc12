using Coordinator.Server.Wire;

namespace Coordinator.Tests.Silo;

public sealed class AnswerRoomTests
{
    [Fact]
    public async Task Requests_get_response_buffer_capacity_in_arrival_order()
    {
        AnswerRoom room = new(10);
        using AnswerRoom.Share first = room.Open(), large = room.Open(), small = room.Open();
        Assert.True(first.TryHave(6));
        Task waiting = large.HaveAsync(5, CancellationToken.None);

        // The small request would fit, but admitting it could starve the large one.
        Assert.False(small.TryHave(1));
        Task last = small.HaveAsync(1, CancellationToken.None);
        Assert.False(waiting.IsCompleted || last.IsCompleted);

        first.Dispose();
        await Task.WhenAll(waiting, last).WaitAsync(HttpTestSilo.Patience);
        using AnswerRoom.Share next = room.Open();
        Assert.False(next.TryHave(5));
        Assert.True(next.TryHave(4));
    }

    [Fact]
    public async Task A_request_larger_than_the_total_capacity_is_served_alone()
    {
        AnswerRoom room = new(10);
        using AnswerRoom.Share one = room.Open(), huge = room.Open();
        Assert.True(one.TryHave(1));
        Assert.False(huge.TryHave(11));
        Task waiting = huge.HaveAsync(11, CancellationToken.None);
        one.Dispose();
        await waiting.WaitAsync(HttpTestSilo.Patience);
        Assert.False(one.TryHave(1));
    }

    [Fact]
    public async Task A_canceled_waiter_leaves_the_capacity_to_the_next_waiter()
    {
        AnswerRoom room = new(10);
        using CancellationTokenSource leaving = new();
        using AnswerRoom.Share first = room.Open(), left = room.Open(), next = room.Open();
        Assert.True(first.TryHave(6));
        Task waiting = left.HaveAsync(9, leaving.Token);
        Task behind = next.HaveAsync(4, CancellationToken.None);
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        await behind.WaitAsync(HttpTestSilo.Patience);

        first.Dispose();
        next.Dispose();
        Assert.True(left.TryHave(10));
    }
}
