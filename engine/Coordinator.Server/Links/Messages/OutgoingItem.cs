using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Silo.Links;

/// <summary>Something to be sent on a link, and how much it counts for the limit. A closed set.</summary>
internal abstract record OutgoingItem(long CountedBytes)
{
    internal sealed record PeerMessage(Envelope Envelope, long CountedBytes) : OutgoingItem(CountedBytes);

    internal sealed record Snapshot(Envelope Envelope) : OutgoingItem(0);

    internal sealed record ForwardedFrame(LinkFrame Frame, int Bytes) : OutgoingItem(Bytes);

    /// <summary>The link's own control messages: never counted, never dropped.</summary>
    internal sealed record ControlFrame(LinkFrame Frame) : OutgoingItem(0);

    public static PeerMessage Of(Envelope envelope) => new(envelope, EstimatedBytes(envelope.Message));

    // Near the encoded size, without encoding it: this runs on the peer's own loop.
    private static long EstimatedBytes(Message message)
    {
        long bytes = 128 + message.Context.Length;
        foreach (ref readonly Entry entry in message.Entries.Span)
            bytes += 32 + entry.Data.Length;
        return bytes;
    }
}
