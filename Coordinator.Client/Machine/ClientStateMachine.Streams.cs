using Coordinator.Client.Machine.Operations;
using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Handles the batches of events that arrive for watches and other streams, and the end of those streams.
/// </summary>
internal sealed partial class ClientStateMachine
{
    /// <summary>
    /// The maximum number of attempts to resume a stream after a quota rejection. A stream on a lost connection counts
    /// against the quota until the server detects the loss. The attempts together last longer than that detection
    /// takes.
    /// </summary>
    private const int MaxResumes = 20;

    /// <summary>
    /// Reports that the consumer of a stream has finished processing items that were delivered to it.
    /// </summary>
    public void Taken(StreamOperation stream, int items, long bytes, DualClockTimestamp now)
    {
        Advance(now);
        _streams.OnTaken(stream, items, bytes);
        Work();
    }

    private void OnWatchPage(long correlationId, WatchPage page)
    {
        if (_operations.FindSent(correlationId) is not StreamOperation stream)
            return;

        if (page.Error != ErrorCode.Ok)
        {
            OnStreamEnded(stream, page);
            return;
        }

        _connection.OnSuccess();
        stream.Failures = 0;
        stream.HasBegun = true;
        _cluster.Observe(page.Position);
        IReadOnlyList<StreamItem> items = stream.Take(page);
        if (stream is SessionGrantsWatchOperation { Session: { } session } && items is [StreamItem.Session reported])
            _grants.OnNotices(session, page.Position, reported.Notices);
        else
            _streams.Deliver(stream, items);
    }

    private void OnStreamEnded(StreamOperation stream, WatchPage page)
    {
        _operations.OffWire(stream);

        // Retry if a resumed watch exceeds the quota. The same watch might still be counted on its old connection,
        // until the server detects within 15 s that the connection is lost.
        bool isCountedTwice = page.Error == ErrorCode.QuotaExceeded && stream.HasBegun && stream.Failures < MaxResumes;
        if (ErrorCodeClassifier.IsTransient(page.Error) || isCountedTwice)
        {
            OnTransientRejection(stream, page.Error, page.Message, "");
            return;
        }

        _connection.OnSuccess();

        // Subscribe to the session's notifications again later, unless the session has ended. The keep-alives detect
        // and handle an ended session.
        if (stream is SessionGrantsWatchOperation { Session: { } session } && page.Error != ErrorCode.SessionNotFound)
        {
            _grants.ObserveLater(session, page.Error, page.Message);
            return;
        }

        _callers.Complete(stream, new CallResult.StreamEnded(page.Error, page.Message, page.CompactedRevision, page.Quota));
        _operations.Close(stream);
    }
}
