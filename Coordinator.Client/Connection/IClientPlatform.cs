namespace Coordinator.Client.Connection;

/// <summary>
/// The platform that a client runs on, where that is a test's: it has a network of its own, and a time that goes on only when
/// the client's threads have nothing left to do. Invariant: whoever gives one of them something to do counts it before its own
/// work ends, so that a count of zero is rest. Thread-safe.
/// </summary>
internal interface IClientPlatform
{
    /// <summary>As long as it is paused or cut off: what a client asks for now has no answer before a later step of the test.</summary>
    bool HearsNothing { get; }

    /// <summary>Opens a connection at once.</summary>
    /// <exception cref="IOException">Nobody is reached.</exception>
    IMessageSocket Connect(Uri silo);

    /// <summary>One thing more that a thread of the client has to do.</summary>
    void Begin();

    /// <summary>As <see cref="Begin"/>, of a token that a thread of the whole process is about to cancel.</summary>
    void BeginCancelling(CancellationToken token);

    /// <summary>It is done.</summary>
    void End();

    void Started(ClientLoop loop);

    void Ended(ClientLoop loop);

    /// <summary>
    /// The client has begun to give something back, or to end. Should it still wait when all of it is at rest, then for nothing
    /// but time, and <see cref="ClientLoop.StopWaiting"/> ends that: at the end of a test nobody advances it any more.
    /// </summary>
    /// <param name="number">Counts these calls of the loop.</param>
    void Finishing(ClientLoop loop, int number);
}
