namespace Coordinator.Client.Connection;

/// <summary>
/// A test platform for a client, with its own network and a clock that advances only when the client's threads are
/// idle. Invariant: code that gives a thread work counts that work before its own work ends, so a count of zero means
/// that the client is idle. Implementations are thread-safe.
/// </summary>
internal interface IClientPlatform
{
    /// <summary>
    /// Whether the platform is paused or partitioned, so that a request gets no response until a later step of the
    /// test.
    /// </summary>
    bool HearsNothing { get; }

    /// <summary>Opens a connection synchronously.</summary>
    /// <exception cref="IOException">The server is unreachable.</exception>
    IMessageSocket Connect(Uri silo);

    /// <summary>Counts one more unit of pending work for a client thread.</summary>
    void Begin();

    /// <summary>
    /// Counts pending work like <see cref="Begin"/>, for a token that a process-wide thread is about to cancel.
    /// </summary>
    void BeginCancelling(CancellationToken token);

    /// <summary>Marks one unit of work as complete.</summary>
    void End();

    void Started(ClientLoop loop);

    void Ended(ClientLoop loop);

    /// <summary>
    /// Reports that the client has started a release or its shutdown. If the client is still waiting when it becomes
    /// idle, it is waiting only for time to pass. The platform then calls <see cref="ClientLoop.StopWaiting"/>, because
    /// time no longer advances at the end of a test.
    /// </summary>
    /// <param name="number">The sequence number of this call within the loop.</param>
    void Finishing(ClientLoop loop, int number);
}
