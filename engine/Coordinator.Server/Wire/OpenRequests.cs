using System.Collections.Concurrent;

namespace Coordinator.Server.Wire;

/// <summary>
/// The pending requests of one connection. Each correlation id is pending at most once, and <see cref="WhenEmpty"/>
/// completes only after the last request is done.
/// </summary>
internal sealed class OpenRequests
{
    private readonly ConcurrentDictionary<long, OpenRequest> _open = new();
    private readonly TaskCompletionSource _empty = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The connection counts as one until it closes, so that the count reaches zero only once.
    private int _count = 1;
    private readonly int[] _counts = new int[Enum.GetValues<OpenRequestKind>().Length];

    /// <summary>
    /// Returns the number of pending requests of a kind. Each kind has its own limit, so that waiting acquires cannot
    /// block the releases that they depend on or their sessions' keep-alives.
    /// </summary>
    public int CountOf(OpenRequestKind kind) => Volatile.Read(ref _counts[(int)kind]);

    /// <summary>Registers a request.</summary>
    /// <returns>Null if the correlation id is already in use.</returns>
    public OpenRequest? TryOpen(long correlationId, OpenRequestKind kind)
    {
        OpenRequest request = new(correlationId, kind);
        if (!_open.TryAdd(correlationId, request))
            return null;
        Interlocked.Increment(ref _count);
        Interlocked.Increment(ref _counts[(int)kind]);
        return request;
    }

    public bool IsOpen(OpenRequest request) =>
        _open.TryGetValue(request.CorrelationId, out OpenRequest? open) && open == request;

    /// <summary>Frees the request's correlation id for reuse.</summary>
    /// <returns>False if the id was already freed because the request was abandoned.</returns>
    public bool Free(OpenRequest request)
    {
        if (!_open.TryRemove(KeyValuePair.Create(request.CorrelationId, request)))
            return false;
        Interlocked.Decrement(ref _counts[(int)request.Kind]);
        return true;
    }

    /// <summary>Marks a request as finished. Call this exactly once for each opened request.</summary>
    public void Done()
    {
        if (Interlocked.Decrement(ref _count) == 0)
            _empty.TrySetResult();
    }

    public void Abandon(long correlationId)
    {
        // Free the id immediately. An abandoned request gets no response, so the client can reuse the id without
        // waiting.
        if (_open.TryGetValue(correlationId, out OpenRequest? request) && Free(request))
            request.Cancel();
    }

    /// <summary>Cancels all requests of a kind. Each still needs a response.</summary>
    public void Cancel(OpenRequestKind kind)
    {
        foreach (OpenRequest request in _open.Values)
        {
            if (request.Kind == kind)
                request.Cancel();
        }
    }

    /// <summary>
    /// Returns a task that completes when all requests are done. Call this once, after the last request has been
    /// opened.
    /// </summary>
    public Task WhenEmpty()
    {
        Done();
        return _empty.Task;
    }

    public void AbandonAll()
    {
        foreach (OpenRequest request in _open.Values)
            request.Cancel();
    }
}

internal enum OpenRequestKind
{
    Request,

    /// <summary>An acquire that waits for another holder, whose release may require further requests.</summary>
    Wait,

    /// <summary>A release, the cancellation of a wait, or a lease renewal.</summary>
    Return,
    KeepAlive,
    Watch,
}

/// <summary>
/// A pending request, which is canceled when its response is no longer needed. It is never disposed, because it can be
/// abandoned while the response is being sent. It owns no timer or handle.
/// </summary>
internal sealed class OpenRequest(long correlationId, OpenRequestKind kind) : CancellationTokenSource
{
    public long CorrelationId => correlationId;

    public OpenRequestKind Kind => kind;
}
