namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Measures watch fan-out on one key. Changes are made one at a time, and each completes when the last watcher has
/// received it.
/// </summary>
internal sealed class WatchFanOutBenchmark : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _ended = new();
    private readonly List<Task> _loops = [];
    private readonly int _watchers;
    private TaskCompletionSource _allArrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _missing;

    public WatchFanOutBenchmark(int watchers) => _watchers = _missing = watchers;

    /// <summary>Starts a watcher.</summary>
    /// <param name="watch">
    /// Calls <see cref="Arrive"/> when the watch has started and for each change, until it is canceled.
    /// </param>
    public void Add(Func<CancellationToken, Task> watch) => _loops.Add(Task.Run(() => RunAsync(watch)));

    public void Arrive()
    {
        if (Interlocked.Decrement(ref _missing) == 0)
            _allArrived.TrySetResult();
    }

    public Task AllArrivedAsync() => _allArrived.Task.WaitAsync(WaitTimeout);

    public async Task NotifyAllAsync(Func<Task> change)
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
            // Cancellation is the normal way for a watcher to stop.
        }
        catch (Exception e)
        {
            _allArrived.TrySetException(e);
        }
    }
}
