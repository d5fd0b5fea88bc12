namespace Coordinator.Client.Connection;

/// <summary>
/// A simulated environment in which a test runs a client. It has its own network, and a clock that advances only when
/// the client's threads are idle. Invariant: a thread that passes work to another thread calls <see cref="Begin"/> for
/// that work before it calls <see cref="End"/> for its own. A work count of zero therefore means that the client is
/// idle. Implementations are thread-safe.
/// </summary>
internal interface IClientPlatform
{
    /// <summary>
    /// Whether the test has paused the client or disconnected it from the network, so that requests get no response
    /// until a later step of the test.
    /// </summary>
    bool IsUnreachable { get; }

    /// <summary>Opens a connection synchronously.</summary>
    /// <exception cref="IOException">The server is unreachable.</exception>
    IMessageSocket Connect(Uri silo);

    /// <summary>
    /// Increments the count of pending work for the client's threads. The simulated clock does not advance while work
    /// is pending.
    /// </summary>
    void Begin();

    /// <summary>
    /// Increments the count of pending work, like <see cref="Begin"/>, for the cancellation of <paramref name="token"/>
    /// by one of the process-wide deadline threads.
    /// </summary>
    void BeginCancelling(CancellationToken token);

    /// <summary>Decrements the count of pending work that <see cref="Begin"/> incremented.</summary>
    void End();

    void Started(ClientLoop loop);

    void Ended(ClientLoop loop);

    /// <summary>
    /// Reports that the client has started to release a lock or to shut down. If the client then becomes idle without
    /// having finished, only a timeout could end its wait. The simulated clock no longer advances at the end of a test,
    /// so the platform ends the wait by calling <see cref="ClientLoop.StopWaiting"/>.
    /// </summary>
    /// <param name="number">The sequence number of this call within the loop.</param>
    void Finishing(ClientLoop loop, int number);
}
