namespace Coordinator.Client.Connection;

/// <summary>
/// Defers a thread's posts to the loop until the thread has registered its continuation. A continuation that is
/// registered after the response arrives is queued to the thread pool, where blocked callers can delay it indefinitely.
/// </summary>
internal static class DeferredPosts
{
    [ThreadStatic]
    private static List<(ClientLoop Loop, LoopInput Input)>? _held;

    [ThreadStatic]
    private static bool _isHolding;

    /// <summary>Starts deferring posts on this thread.</summary>
    /// <returns>
    /// <see langword="false"/> if posts are already deferred, in which case the caller must not call <see cref="End"/>.
    /// </returns>
    public static bool Begin() => !_isHolding && (_isHolding = true);

    /// <summary>Defers a post if this thread is deferring.</summary>
    /// <returns><see langword="false"/> if the caller must post the input itself.</returns>
    public static bool TryAdd(ClientLoop loop, in LoopInput input)
    {
        if (!_isHolding)
            return false;
        (_held ??= []).Add((loop, input));
        return true;
    }

    public static void End()
    {
        _isHolding = false;
        if (_held is not { Count: > 0 } held)
            return;
        // Posting can start another deferral on this thread, which needs its own list.
        _held = null;
        foreach ((ClientLoop loop, LoopInput input) in held)
            loop.Post(input);
        held.Clear();
        _held ??= held;
    }
}
