namespace Coordinator.Grains.Orleans;

/// <summary>
/// Counts grain calls that a silo has to let end before it says that it stops: after that the last silo can place no grain, and Orleans
/// logs each call that needs one as an error. Thread-safe.
/// </summary>
internal sealed class OpenCalls
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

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

    /// <summary>Counts the call from before it is made until it has ended.</summary>
    public Scope Open()
    {
        Begin();
        return new Scope(this);
    }

    /// <summary>Until none is open, or for that long.</summary>
    public async Task DrainAsync(TimeSpan patience)
    {
        Task none;
        lock (_gate)
            none = _count == 0 ? Task.CompletedTask : (_none ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        await none.WaitAsync(patience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public readonly struct Scope(OpenCalls calls) : IDisposable
    {
        public void Dispose() => calls.End();
    }
}
