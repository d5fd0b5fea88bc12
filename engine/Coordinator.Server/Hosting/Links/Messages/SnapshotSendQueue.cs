using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Replica;
using Google.Protobuf;

namespace Coordinator.Server.Links;

/// <summary>
/// A send queue for Raft snapshots. They are sent one at a time, each as an announcement followed by data chunks. The
/// chunks are read directly from the replica's memory, so a snapshot is never copied as a whole. This type is not
/// thread-safe.
/// </summary>
internal sealed class SnapshotSendQueue
{
    private readonly List<Envelope> _waiting = [];
    private long _id;
    private long _sent;
    private bool _announced;

    public bool IsEmpty => _waiting.Count == 0;

    public IReadOnlyList<Envelope> Waiting => _waiting;

    /// <summary>
    /// Queues a snapshot, unless one of the same term is already queued for the same peer. A queued snapshot of an
    /// earlier term is replaced, because the peer would reject it.
    /// </summary>
    /// <returns>The snapshot that will not be sent (the new or the replaced one), or null.</returns>
    public Envelope? Add(Envelope snapshot)
    {
        int same = _waiting.FindIndex(other => other.Group == snapshot.Group && other.To == snapshot.To);
        if (same < 0)
        {
            _waiting.Add(snapshot);
            return null;
        }
        Envelope earlier = _waiting[same];
        if (earlier.Message.Term >= snapshot.Message.Term && earlier.From == snapshot.From && earlier.Epoch == snapshot.Epoch)
            return snapshot;
        _waiting[same] = snapshot;
        if (same == 0)
            _announced = false;
        return earlier;
    }

    /// <summary>Fills <paramref name="room"/> with as much data as fits.</summary>
    /// <param name="finished">Called with each completely written snapshot.</param>
    public int Write(Span<byte> room, Action<Envelope> finished)
    {
        int written = 0;
        while (_waiting.Count > 0)
        {
            Envelope snapshot = _waiting[0];
            ReadOnlyMemory<byte> data = snapshot.Message.Snapshot!.Data;
            int count = _announced ? WriteChunk(data, room[written..]) : Announce(snapshot, data.Length, room[written..]);
            if (count == 0)
                break;
            written += count;
            if (_sent < data.Length)
                continue;
            _waiting.RemoveAt(0);
            _announced = false;
            finished(snapshot);
        }
        return written;
    }

    private int Announce(Envelope snapshot, int bytes, Span<byte> room)
    {
        LinkFrame frame = new()
        {
            SnapshotBegin = new SnapshotBegin
            {
                Id = _id + 1,
                Bytes = bytes,
                Envelope = EnvelopeCodec.ToWire(snapshot, withSnapshotData: false),
            },
        };
        int written = FrameSendQueue.WriteFrame(frame, frame.CalculateSize(), room);
        if (written == 0)
            return 0;
        _id++;
        _sent = 0;
        _announced = true;
        return written;
    }

    private int WriteChunk(ReadOnlyMemory<byte> data, Span<byte> room)
    {
        int count = FrameSendQueue.PieceBytes(data.Length - _sent, room.Length);
        if (count <= 0)
            return 0;
        LinkFrame chunk = new()
        {
            SnapshotChunk = new SnapshotChunk
            {
                Id = _id,
                Data = UnsafeByteOperations.UnsafeWrap(data.Slice((int)_sent, count)),
            },
        };
        _sent += count;
        return FrameSendQueue.WriteFrame(chunk, chunk.CalculateSize(), room);
    }
}
