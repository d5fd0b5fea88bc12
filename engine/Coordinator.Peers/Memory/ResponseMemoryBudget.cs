using Coordinator.Transport.Threads;

namespace Coordinator.Peers.Memory;

/// <summary>
/// Limits the memory of large responses that are waiting to be sent. A response waits until clients have read earlier
/// responses. Requests that need memory from this budget are served in FIFO order. The budget is never exceeded, except
/// by a single response that is larger than the whole budget, and by <see cref="Share.Charge"/>.
/// </summary>
/// <param name="forSmall">An additional budget for small reservations, which large ones cannot fill.</param>
[RunsOnDedicatedThreads]
internal sealed class ResponseMemoryBudget(long maxBytes, ResponseMemoryBudget? forSmall = null)
{
    public const int MaxSmallBytes = 384 * 1024;

    private readonly Lock _lock = new();
    private readonly LinkedList<Waiter> _waiting = new();
    private long _taken;

    /// <summary>
    /// Creates an empty reservation in the budget for one response. The caller must dispose the reservation.
    /// </summary>
    public Share Open() => new(this);

    /// <summary>Returns the size to reserve for a result that is read again, and that might have grown.</summary>
    public static int WithHeadroom(int bytes) => bytes + (bytes / 8);

    private ResponseMemoryBudget BudgetFor(int bytes) => bytes <= MaxSmallBytes && forSmall is not null ? forSmall : this;

    private void Take(int bytes)
    {
        lock (_lock)
            _taken += bytes;
    }

    private bool TryTake(int bytes)
    {
        lock (_lock)
        {
            if (_waiting.Count > 0 || !HasRoomFor(bytes))
                return false;
            _taken += bytes;
            return true;
        }
    }

    private async Task TakeAsync(int bytes, CancellationToken abandoned)
    {
        LinkedListNode<Waiter> waiter = new(new Waiter(bytes));
        lock (_lock)
        {
            _waiting.AddLast(waiter);
            ServeWaiting();
        }
        try
        {
            await waiter.Value.Served.Task.InCallerContext().WaitAsync(abandoned);
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                // The bytes may have been reserved for the waiting request just as the request was canceled. In that
                // case, return the bytes to the budget.
                if (waiter.List is null)
                    _taken -= bytes;
                else
                    _waiting.Remove(waiter);
                ServeWaiting();
            }
            throw;
        }
    }

    private void Return(int bytes)
    {
        lock (_lock)
        {
            _taken -= bytes;
            ServeWaiting();
        }
    }

    private bool HasRoomFor(int bytes) => _taken == 0 || _taken + bytes <= maxBytes;

    private void ServeWaiting()
    {
        while (_waiting.First is { } first && HasRoomFor(first.Value.Bytes))
        {
            _waiting.RemoveFirst();
            _taken += first.Value.Bytes;
            first.Value.Served.SetResult();
        }
    }

    private sealed record Waiter(int Bytes)
    {
        public TaskCompletionSource Served { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    /// <summary>One response's reservation in the budget.</summary>
    public sealed class Share(ResponseMemoryBudget room) : IDisposable
    {
        private ResponseMemoryBudget? _budget;
        private int _bytes;

        /// <summary>Tries to grow the reservation to the given size.</summary>
        /// <returns>False if there is not enough space or other responses are waiting.</returns>
        public bool TryReserve(int bytes)
        {
            if (bytes <= _bytes)
                return true;

            return TryReserveIn(room.BudgetFor(bytes), bytes) || TryReserveIn(room, bytes);
        }

        /// <summary>Replaces the reservation, even if the budget has no room.</summary>
        public void Charge(int bytes)
        {
            room.Take(bytes);
            Dispose();
            (_budget, _bytes) = (room, bytes);
        }

        /// <summary>
        /// Releases the currently reserved bytes, and then waits until the given number of bytes can be reserved. The
        /// bytes are released first, because waiting while holding them could deadlock.
        /// </summary>
        public async Task ReserveAsync(int bytes, CancellationToken abandoned)
        {
            Dispose();
            if (TryReserve(bytes))
                return;

            await room.BudgetFor(bytes).TakeAsync(bytes, abandoned);
            (_budget, _bytes) = (room.BudgetFor(bytes), bytes);
        }

        public void Dispose()
        {
            _budget?.Return(_bytes);
            (_budget, _bytes) = (null, 0);
        }

        private bool TryReserveIn(ResponseMemoryBudget budget, int bytes)
        {
            if (!budget.TryTake(budget == _budget ? bytes - _bytes : bytes))
                return false;
            if (budget != _budget)
                Dispose();

            (_budget, _bytes) = (budget, bytes);
            return true;
        }
    }
}
