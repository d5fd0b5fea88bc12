using Coordinator.Contracts;

namespace Coordinator.Silo.Access;

/// <summary>
/// An address that sends tokens which may be wrong: a few a second are looked up at once, all others one after the other, since somebody
/// else's good one may be among them. Thread-safe.
/// </summary>
internal sealed class TokenSender(TimeProvider time)
{
    public const int PerSecondMax = 20;

    /// <summary>Most that are looked up one after the other; more are refused.</summary>
    public const int LineMax = 100;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private long _since = time.GetTimestamp();
    private int _count;
    private int _inLine;
    private Task _last = Task.CompletedTask;

    /// <summary>Counts one before it is looked up: many may come before the first is known to be wrong.</summary>
    /// <returns>False: there have been too many in this second.</returns>
    public bool TryCount()
    {
        lock (_lock)
        {
            if (time.GetElapsedTime(_since) >= Second)
                (_since, _count) = (time.GetTimestamp(), 0);
            if (_count == PerSecondMax)
                return false;
            _count++;
            return true;
        }
    }

    /// <summary>The one that was counted is good.</summary>
    public void TakeBack()
    {
        lock (_lock)
            _count = Math.Max(_count - 1, 0);
    }

    /// <summary>Asks when all that came before have their answers.</summary>
    public async Task<QueryAnswer> AskInTurnAsync(Func<Task<QueryAnswer>> ask)
    {
        TaskCompletionSource answered = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task before;
        lock (_lock)
        {
            if (_inLine == LineMax)
                return new QueryAnswer { Error = ErrorCode.Overloaded };
            _inLine++;
            (before, _last) = (_last, answered.Task);
        }
        try
        {
            await before;
            return await ask();
        }
        finally
        {
            lock (_lock)
                _inLine--;
            answered.SetResult();
        }
    }
}
