namespace Coordinator.Peers;

/// <summary>Keeps the responses of a caller with dedicated threads off the thread pool.</summary>
internal static class CallerContext
{
    /// <summary>Returns a task that completes in the caller's synchronization context, if there is one.</summary>
    /// <remarks>
    /// If a task runs its continuations asynchronously, <c>WaitAsync</c> and <c>WhenAny</c> observe its completion on
    /// the thread pool. Only a direct <c>await</c> posts to the context instead.
    /// </remarks>
    public static Task<T> InCallerContext<T>(this Task<T> task) => SynchronizationContext.Current is null || task.IsCompleted ? task : AwaitAsync(task);

    private static async Task<T> AwaitAsync<T>(Task<T> task) => await task;
}
