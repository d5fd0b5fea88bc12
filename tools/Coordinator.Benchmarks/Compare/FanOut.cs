namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Watchers of one key, and a change that is over when the last of them has been told. One change at a time.
/// </summary>
internal sealed class FanOut : IAsyncDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _ended = new();
    private readonly List<Task> _loops = [];
    private readonly int _watchers;
    private TaskCompletionSource _allArrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _missing;

    public FanOut(int watchers) => _watchers = _missing = watchers;

    /// <param name="watch">Calls <see cref="Arrive"/> when the watch has begun, and at each change, until it is cancelled.</param>
    public void Add(Func<CancellationToken, Task> watch) => _loops.Add(Task.Run(() => RunAsync(watch)));

    public void Arrive()
    {
        if (Interlocked.Decrement(ref _missing) == 0)
            _allArrived.TrySetResult();
    }

    public Task AllArrivedAsync() => _allArrived.Task.WaitAsync(Patience);

    public async Task TellAllAsync(Func<Task> change)
    {
        if (_allArrived.Task.IsCompletedSuccessfully)
        {
            _allArrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            Volatile.Write(ref _missing, _watchers);
        }
        await change();
        await AllArrivedAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        await Task.WhenAll(_loops);
        _ended.Dispose();
    }

    private async Task RunAsync(Func<CancellationToken, Task> watch)
    {
        try
        {
            await watch(_ended.Token);
        }
        catch (Exception) when (_ended.IsCancellationRequested)
        {
            // As it should be.
        }
        catch (Exception e)
        {
            _allArrived.TrySetException(e);
        }
    }
}
