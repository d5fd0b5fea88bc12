using Coordinator.Client.Connection;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Continues to open a channel after a connection attempt has timed out, and gives it to the next attempt. Reading a
/// large state from the database can take longer than one attempt, and would otherwise restart forever.
/// </summary>
internal sealed class ResumableChannelOpener(Func<CancellationToken, Task<IMessageChannel>> open) : IDisposable
{
    private readonly CancellationTokenSource _disposed = new();
    private Task<IMessageChannel>? _pending;

    public async Task<IMessageChannel> OpenAsync(CancellationToken cancellationToken)
    {
        Task<IMessageChannel> opening = Interlocked.Exchange(ref _pending, null) ?? Task.Run(() => open(_disposed.Token), CancellationToken.None);
        try
        {
            return await opening.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            Volatile.Write(ref _pending, opening);
            throw;
        }
    }

    public void Dispose()
    {
        _disposed.Cancel();
        _disposed.Dispose();
        _pending?.ContinueWith(
            unused => unused.Result.Dispose(), CancellationToken.None, TaskContinuationOptions.OnlyOnRanToCompletion, TaskScheduler.Default);
    }
}
