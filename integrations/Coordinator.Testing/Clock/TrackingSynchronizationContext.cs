namespace Coordinator.Testing.Clock;

/// <summary>
/// Wraps the test framework's synchronization context, so that posted callbacks count as the test's work. xUnit runs
/// each callback on a new thread, so a pending callback is visible neither in the thread pool nor through the execution
/// context.
/// </summary>
internal sealed class TrackingSynchronizationContext(SynchronizationContext inner, TestActivityTracker activity) : SynchronizationContext
{
    /// <summary>
    /// Wraps the current synchronization context in a <see cref="TrackingSynchronizationContext"/>, so that the calling
    /// method's subsequent awaits use the wrapper.
    /// </summary>
    public static void Install(TestActivityTracker activity)
    {
        if (Current is { } present and not TrackingSynchronizationContext)
            SetSynchronizationContext(new TrackingSynchronizationContext(present, activity));
    }

    /// <summary>
    /// The test framework's own synchronization context without the wrapper, or <see langword="null"/> if there is
    /// none.
    /// </summary>
    public static SynchronizationContext? OfFramework => Current is TrackingSynchronizationContext counted ? counted.Inner : Current;

    private SynchronizationContext Inner => inner;

    public override void Post(SendOrPostCallback d, object? state)
    {
        IDisposable queued = activity.Queued.Open();
        inner.Post(_ => activity.Run(queued, () => Call(d, state)), null);
    }

    public override void Send(SendOrPostCallback d, object? state) => inner.Send(d, state);

    public override void OperationStarted() => inner.OperationStarted();

    public override void OperationCompleted() => inner.OperationCompleted();

    public override SynchronizationContext CreateCopy() => this;

    /// <summary>
    /// Runs a callback with a <see cref="TrackingSynchronizationContext"/> as the current synchronization context. The
    /// test framework has set its own context on the thread, and the callback's next await would otherwise capture that
    /// one.
    /// </summary>
    private void Call(SendOrPostCallback callback, object? state)
    {
        SynchronizationContext? before = Current;
        Install(activity);
        try
        {
            callback(state);
        }
        finally
        {
            SetSynchronizationContext(before);
        }
    }
}
