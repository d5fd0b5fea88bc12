namespace Coordinator.Client.Connection;

/// <summary>
/// Disposes an object synchronously for callers that cannot await, such as a service container. The call returns in
/// bounded time, regardless of the synchronization context, the thread pool and the cluster.
/// </summary>
internal static class SynchronousDisposer
{
    /// <summary>
    /// The maximum time that the disposing thread blocks. It is longer than a client needs to close when the cluster is
    /// unreachable. After this time, the disposal continues in the background.
    /// </summary>
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(5);

    public static void Dispose(IAsyncDisposable disposed)
    {
        SynchronizationContext? context = SynchronizationContext.Current;
        Task ending;
        try
        {
            // A derived class might await in DisposeAsync. Its continuation must not be posted to this blocked thread.
            SynchronizationContext.SetSynchronizationContext(null);
            ending = disposed.DisposeAsync().AsTask();
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
        if (Task.WaitAny([ending], WaitTimeout) == 0)
            ending.GetAwaiter().GetResult();
    }
}
