namespace Coordinator.Tests.Client;

/// <summary>Lets a test observe or delay the work that a client's own threads perform for its calls.</summary>
internal static class ClientThreadObserver
{
    /// <summary>Starts calls, and invokes a callback whenever a thread of the client completes one of them.</summary>
    /// <param name="completing">Runs on the client's thread. An exception would end the process.</param>
    public static async Task<T> RunAsync<T>(Func<Task<T>> calls, Action completing)
    {
        // A call captures the execution context, and the thread that completes the call enters that context.
        _ = new AsyncLocal<bool>(change =>
        {
            bool isClientThread = Thread.CurrentThread.Name?.StartsWith("Coordinator client", StringComparison.Ordinal) == true;
            if (isClientThread && change is { ThreadContextChanged: true, CurrentValue: true })
                completing();
        })
        {
            Value = true,
        };
        return await calls();
    }
}
