using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Server.Links;

/// <summary>The closed set of items that a link sends, each with the size that counts toward the queue limit.</summary>
internal abstract record OutgoingItem(long CountedBytes)
{
    internal sealed record PeerMessage(Envelope Envelope, long CountedBytes) : OutgoingItem(CountedBytes);

    internal sealed record Snapshot(Envelope Envelope) : OutgoingItem(0);

    internal sealed record ForwardedFrame(LinkFrame Frame, int Bytes) : OutgoingItem(Bytes);

    /// <summary>A control frame of the link, which is never counted or dropped.</summary>
    internal sealed record ControlFrame(LinkFrame Frame) : OutgoingItem(0);

    public static PeerMessage Of(Envelope envelope) => new(envelope, EstimatedBytes(envelope.Message));

    // Estimate the size without encoding the message, because this runs on the peer's loop.
    private static long EstimatedBytes(Message message)
    {
        long bytes = 128 + message.Context.Length;
        foreach (ref readonly Entry entry in message.Entries.Span)
            bytes += 32 + entry.Data.Length;
        return bytes;
    }
}
