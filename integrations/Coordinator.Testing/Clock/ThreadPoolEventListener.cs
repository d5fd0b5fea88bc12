using System.Diagnostics.Tracing;

namespace Coordinator.Testing.Clock;

/// <summary>
/// Listens to the thread pool's enqueue and dequeue events, which are raised on the queuing thread and the executing
/// thread respectively. It receives nothing if event sources are disabled.
/// </summary>
internal sealed class ThreadPoolEventListener : EventListener
{
    private const string SourceName = "System.Diagnostics.Eventing.FrameworkEventSource";
    private const EventKeywords ThreadPoolKeyword = (EventKeywords)0x2;
    private const int EnqueuedId = 30;
    private const int DequeuedId = 31;

    private static readonly Lazy<ThreadPoolEventListener> OfProcess = new(() => new ThreadPoolEventListener());

    private static volatile bool _areHeard;

    private ThreadPoolEventListener()
    {
    }

    /// <summary>Whether any thread pool event has been received.</summary>
    public static bool AreReceived => _areHeard;

    /// <summary>Starts listening for the lifetime of the process.</summary>
    public static void Listen() => _ = OfProcess.Value;

    protected override void OnEventSourceCreated(EventSource eventSource)
    {
        if (eventSource.Name == SourceName)
            EnableEvents(eventSource, EventLevel.Verbose, ThreadPoolKeyword);
    }

    protected override void OnEventWritten(EventWrittenEventArgs eventData)
    {
        _areHeard = true;
        if (eventData is { EventId: EnqueuedId, Payload: [long queued] })
            QueuedWorkCounter.Enqueued(queued);
        else if (eventData is { EventId: DequeuedId, Payload: [long taken] })
            QueuedWorkCounter.Dequeued(taken);
    }
}
