using Coordinator.Api.Access;
using Coordinator.Api.Access.Memory;
using Coordinator.Contracts;

namespace Coordinator.Api.Http.Events;

/// <summary>
/// Reads the events of a watch one batch at a time. A wait for the next batch can time out without losing that batch.
/// Disposing of the reader always ends the watch, even during a wait.
/// </summary>
internal sealed class WatchReader : IAsyncDisposable
{
    private readonly CancellationTokenSource _ended;
    private readonly CancellationToken _stopping;
    private readonly IAsyncEnumerator<WatchPage> _pages;
    private Task<bool>? _next;

    /// <summary>Creates the reader.</summary>
    /// <param name="abandoned">
    /// Canceled when the client disconnects, which causes an <see cref="OperationCanceledException"/>.
    /// </param>
    /// <param name="stopping">
    /// Canceled when the silo stops. The reader then returns a final batch that carries an error.
    /// </param>
    public WatchReader(
        ValidatingGateway gateway, int? group, Watch watch, Caller caller, IResultReservation room, CancellationToken abandoned, CancellationToken stopping)
    {
        _stopping = stopping;
        _ended = CancellationTokenSource.CreateLinkedTokenSource(abandoned, stopping);
        _pages = gateway.WatchAsync(group, watch, caller, room, _ended.Token).GetAsyncEnumerator(CancellationToken.None);
    }

    /// <summary>Waits for the next batch of watch events. A batch that carries an error is the last one.</summary>
    /// <returns>The batch, or null on timeout, in which case the next call continues the wait.</returns>
    public async Task<WatchPage?> NextAsync(TimeSpan timeout, TimeProvider time)
    {
        _next ??= _pages.MoveNextAsync().AsTask();
        try
        {
            bool more = await _next.WaitAsync(timeout, time, CancellationToken.None);
            _next = null;
            return more ? _pages.Current : LastPage(ErrorCode.Internal);
        }
        catch (TimeoutException)
        {
            return null;
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            return LastPage(ErrorCode.Stopping);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        try
        {
            // An async enumerator must not be disposed while MoveNextAsync is pending.
            if (_next is not null)
                await _next;
        }
        catch (OperationCanceledException)
        {
            // The cancellation is expected, because this method canceled the watch above.
        }
        await _pages.DisposeAsync();
        _ended.Dispose();
    }

    private static WatchPage LastPage(ErrorCode code) => new() { Error = code, Message = ErrorText.Of(code) };
}
