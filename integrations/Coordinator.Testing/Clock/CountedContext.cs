namespace Coordinator.Testing.Clock;

/// <summary>
/// Wraps the test framework's synchronization context, so that posted callbacks count as the test's work. xUnit runs
/// each callback on a new thread, which neither the thread pool nor the execution context reveals.
/// </summary>
internal sealed class CountedContext(SynchronizationContext inner, Activity activity) : SynchronizationContext
{
    /// <summary>Installs the wrapper for the subsequent awaits in the calling method.</summary>
    public static void Install(Activity activity)
    {
        if (Current is { } present and not CountedContext)
            SetSynchronizationContext(new CountedContext(present, activity));
    }

    /// <summary>The framework's own unwrapped context, or <see langword="null"/> if there is none.</summary>
    public static SynchronizationContext? OfFramework => Current is CountedContext counted ? counted.Inner : Current;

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
    /// Runs a callback with the wrapper reinstalled. The framework has set its own context on the thread, which the
    /// callback's next await would otherwise capture.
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
