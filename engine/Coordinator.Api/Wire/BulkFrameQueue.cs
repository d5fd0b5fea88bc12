using Coordinator.Peers.Memory;
using Coordinator.Transport.Framing;
using Google.Protobuf;

namespace Coordinator.Api.Wire;

/// <summary>
/// Keeps a connection's low-priority frames in order until the memory budget has room to serialize them. A waiting
/// frame shares its values with the state, but a large frame is copied for each connection that sends it.
/// </summary>
internal sealed class BulkFrameQueue(MemoryBudget budget) : IDisposable
{
    private readonly Queue<QueuedFrame> _waiting = new();
    private int _sendingBytes;

    public bool IsEmpty => _waiting.Count == 0;

    public void Add(QueuedFrame frame) => _waiting.Enqueue(frame);

    /// <summary>Passes on the next frames, of which at most one is large. Call it before each message.</summary>
    public void MoveTo(OutgoingFrames frames)
    {
        if (!frames.BulkWaits)
            ReturnSent();

        while (_sendingBytes == 0 && _waiting.TryPeek(out QueuedFrame next))
        {
            if (next.Bytes > FrameLimits.FrameBytesMax)
            {
                if (!budget.TryChargeResponse(next.Bytes))
                    return;
                _sendingBytes = next.Bytes;
            }

            _waiting.Dequeue();
            frames.AddBulk(next.Frame, next.Bytes);
            next.Result?.Dispose();
        }
    }

    public void Dispose()
    {
        ReturnSent();
        while (_waiting.TryDequeue(out QueuedFrame unsent))
            unsent.Result?.Dispose();
    }

    private void ReturnSent()
    {
        if (_sendingBytes > 0)
            budget.ReturnResponse(_sendingBytes);
        _sendingBytes = 0;
    }
}

/// <param name="Result">The reservation of a large query result, which ends when the frame is serialized.</param>
internal readonly record struct QueuedFrame(IMessage Frame, int Bytes, ResponseMemoryBudget.Share? Result = null);
