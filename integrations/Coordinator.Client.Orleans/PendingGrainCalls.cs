namespace Coordinator.Client.Orleans;

/// <summary>
/// Counts the grain calls that must complete before a silo announces that it is stopping. After the last silo makes
/// this announcement, Orleans cannot place grains and logs an error for each call that would activate a grain. This
/// type is thread-safe.
/// </summary>
internal sealed class PendingGrainCalls
{
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private TaskCompletionSource? _none;
    private int _count;

    public void Begin()
    {
        lock (_gate)
            _count++;
    }

    public void End()
    {
        lock (_gate)
        {
            if (--_count > 0)
                return;
            _none?.SetResult();
            _none = null;
        }
    }

    /// <summary>Counts a call until the returned scope is disposed. Open the scope before making the call.</summary>
    public Scope Open()
    {
        Begin();
        return new Scope(this);
    }

    /// <summary>Waits until no call is pending or the timeout has elapsed.</summary>
    public async Task DrainAsync(TimeSpan timeout)
    {
        Task none;
        lock (_gate)
            none = _count == 0 ? Task.CompletedTask : (_none ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        await none.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public readonly struct Scope(PendingGrainCalls calls) : IDisposable
    {
        public void Dispose() => calls.End();
    }
}
