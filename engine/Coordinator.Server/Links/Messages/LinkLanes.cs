using Coordinator.Contracts;
using Coordinator.Replica;

namespace Coordinator.Server.Links;

/// <summary>The send queues of one link, which share its WebSocket messages.</summary>
/// <remarks>
/// Small frames have priority and are sent in order. Appends, large requests and snapshots each have a lane, and the
/// lanes take turns using half of each message. Neither a heartbeat nor a snapshot therefore waits for another kind to
/// finish. This type is not thread-safe.
/// </remarks>
internal sealed class LinkLanes
{
    private const int Lanes = 3;

    private readonly Queue<(LinkFrame Frame, int Bytes)> _small = new();
    private readonly FrameLane _appends = new(0, 2);
    private readonly FrameLane _bulky = new(1, 2);
    private readonly SnapshotLane _snapshots = new();
    private int _turn;

    /// <summary>Called with each completely written frame and its size.</summary>
    public required Action<LinkFrame, int> FrameWritten { get; init; }

    public required Action<Envelope> SnapshotWritten { get; init; }

    public bool IsEmpty => _small.Count == 0 && _appends.IsEmpty && _bulky.IsEmpty && _snapshots.IsEmpty;

    public IReadOnlyList<Envelope> Snapshots => _snapshots.Waiting;

    public void Add(LinkFrame frame, int bytes)
    {
        if (frame.Envelope is { Message: { } message } && message.Type == (int)Raft.MessageType.App)
            _appends.Add(frame, bytes);
        else if (bytes > LinkLimits.SmallFrameBytesMax)
            _bulky.Add(frame, bytes);
        else
            _small.Enqueue((frame, bytes));
    }

    /// <summary>Queues a snapshot.</summary>
    /// <returns>The snapshot that will not be sent as a result, or null if there is none.</returns>
    public Envelope? Add(Envelope snapshot) => _snapshots.Add(snapshot);

    /// <summary>Fills one message with as much queued data as fits.</summary>
    /// <returns>The number of bytes written, or 0 if nothing is queued.</returns>
    public int WriteMessage(Span<byte> message)
    {
        int written = WriteBulk(message[..LinkLimits.BulkShareBytes]);
        while (_small.TryPeek(out (LinkFrame Frame, int Bytes) next))
        {
            int count = FrameLane.WriteFrame(next.Frame, next.Bytes, message[written..]);
            if (count == 0)
                return written;
            written += count;
            _small.Dequeue();
            FrameWritten(next.Frame, next.Bytes);
        }
        return written + WriteBulk(message[written..]);
    }

    /// <summary>
    /// Offers the space to the lanes in round-robin order. Space that one lane leaves goes to the next.
    /// </summary>
    private int WriteBulk(Span<byte> room)
    {
        int written = 0;
        for (int i = 0; i < Lanes; i++)
        {
            written += ((_turn + i) % Lanes) switch
            {
                0 => _appends.Write(room[written..], FrameWritten),
                1 => _bulky.Write(room[written..], FrameWritten),
                _ => _snapshots.Write(room[written..], SnapshotWritten),
            };
        }
        _turn = (_turn + 1) % Lanes;
        return written;
    }
}
