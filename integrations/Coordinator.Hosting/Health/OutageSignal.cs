namespace Coordinator.Hosting;

/// <summary>
/// Notifies the readiness check when Coordinator detects an outage. This class is used when Coordinator runs inside the
/// application's own process, and it is thread-safe.
/// </summary>
internal sealed class OutageSignal
{
    private volatile TaskCompletionSource<string> _begun = NewBegun();

    /// <summary>A task that completes with the reason when an outage begins.</summary>
    public Task<string> Begun => _begun.Task;

    public void Begin(string why) => _begun.TrySetResult(why);

    public void End()
    {
        if (_begun.Task.IsCompleted)
            _begun = NewBegun();
    }

    private static TaskCompletionSource<string> NewBegun() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
