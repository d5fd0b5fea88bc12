namespace Coordinator.Silo.Links;

/// <summary>How one link is, and what went over it since this process began.</summary>
/// <param name="MessagesSent">WebSocket messages, each with many frames; the link's own control messages included.</param>
/// <param name="PeerMessagesDropped">The queue was full, or there was no link.</param>
public sealed record LinkStatus(
    bool IsUp, long MessagesSent, long BytesSent, long MessagesReceived, long BytesReceived, long PeerMessagesDropped)
{
    /// <summary>
    /// By how much the other silo's wall clock is ahead of this one's, at the least; null: not measured. One of the two measures it.
    /// </summary>
    public TimeSpan? ClockOffset { get; init; }
}
