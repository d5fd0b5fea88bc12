namespace Coordinator.Silo.Wire;

/// <summary>
/// Room for the large answers that wait until the client of one connection has read others. Whoever needs some is served in the
/// order of asking. Invariant: no more is taken than there is, unless one alone needs more than all of it.
/// </summary>
internal sealed class AnswerRoom(long bytesMax)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<Waiter> _waiting = new();
    private long _taken;

    /// <summary>A part of the room, of no bytes at first. To be disposed of by its one owner.</summary>
    public Share Open() => new(this);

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
            await waiter.Value.Served.Task.WaitAsync(abandoned);
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                // It may have been served in this moment.
                if (waiter.List is null)
                    _taken -= bytes;
                else
                    _waiting.Remove(waiter);
                ServeWaiting();
            }
            throw;
        }
    }

    private void Give(int bytes)
    {
        lock (_lock)
        {
            _taken -= bytes;
            ServeWaiting();
        }
    }

    private bool HasRoomFor(int bytes) => _taken == 0 || _taken + bytes <= bytesMax;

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

    /// <summary>What one answer has of the room.</summary>
    public sealed class Share(AnswerRoom room) : IDisposable
    {
        private int _bytes;

        /// <returns>False: there is no room for so much now, and others may wait for it.</returns>
        public bool TryHave(int bytes)
        {
            if (bytes <= _bytes)
                return true;
            if (!room.TryTake(bytes - _bytes))
                return false;
            _bytes = bytes;
            return true;
        }

        /// <summary>Gives back what it has, and waits for its turn: whoever waits while having some could wait for ever.</summary>
        public async Task HaveAsync(int bytes, CancellationToken abandoned)
        {
            Dispose();
            await room.TakeAsync(bytes, abandoned);
            _bytes = bytes;
        }

        public void Dispose()
        {
            if (_bytes > 0)
                room.Give(_bytes);
            _bytes = 0;
        }
    }
}
