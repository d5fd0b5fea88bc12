using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>Handles stream pages and the end of streams.</summary>
internal sealed partial class ClientMachine
{
    /// <summary>
    /// The maximum number of attempts to resume a stream. They take longer than a server needs to detect a lost
    /// connection.
    /// </summary>
    private const int ResumesMax = 20;

    /// <summary>Reports that the consumer has finished processing delivered items.</summary>
    public void Taken(StreamOperation stream, int items, long bytes, ClientInstant now)
    {
        Advance(now);
        _streams.OnTaken(stream, items, bytes);
        Work();
    }

    private void OnWatchPage(long correlationId, WatchPage page)
    {
        if (_open.FindSent(correlationId) is not StreamOperation stream)
            return;
        if (page.Error != ErrorCode.Ok)
        {
            OnStreamEnded(stream, page);
            return;
        }
        _link.OnGoodAnswer();
        stream.Failures = 0;
        stream.HasBegun = true;
        _cluster.Saw(page.Position);
        foreach (StreamItem item in stream.Take(page))
        {
            if (stream is SessionStream { Session: { } session } && item is StreamItem.Session told)
                _holdings.OnNotices(session, page.Position, told.Notices);
            else
                _streams.Deliver(stream, item);
        }
        _streams.PauseIfBehind(stream);
    }

    private void OnStreamEnded(StreamOperation stream, WatchPage page)
    {
        _open.OffWire(stream);
        // A resumed watch can still count against the quota on its old connection, which a server detects as lost
        // within 15 s.
        bool isCountedTwice = page.Error == ErrorCode.QuotaExceeded && stream.HasBegun && stream.Failures < ResumesMax;
        if (ErrorRules.IsTransient(page.Error) || isCountedTwice)
        {
            OnTransientRefusal(stream, page.Error, page.Message, "");
            return;
        }
        _link.OnGoodAnswer();
        // The end of a session is detected by its keep-alives.
        if (stream is SessionStream { Session: { } session } && page.Error != ErrorCode.SessionNotFound)
        {
            _holdings.ObserveLater(session, page.Error, page.Message);
            return;
        }
        _callers.Complete(stream, new Completion.StreamEnded(page.Error, page.Message, page.CompactedRevision, page.Quota));
        _open.Close(stream);
    }
}
