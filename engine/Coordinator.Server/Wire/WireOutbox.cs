using System.Net.WebSockets;
using System.Threading.Channels;
using Coordinator.Contracts;
using Coordinator.Contracts.Framing;
using Coordinator.Silo.Http;
using Google.Protobuf;

namespace Coordinator.Server.Wire;

/// <summary>
/// The send queue of one connection. Any thread can add a frame, and a single loop packs the frames into messages.
/// </summary>
/// <remarks>
/// Large read responses and watch pages are added only when there is room and have the lowest priority, so they do not
/// delay keep-alives, releases and grants. The queued bytes never exceed the configured limit. A client that does not
/// read loses its connection without affecting other clients.
/// </remarks>
internal sealed class WireOutbox(WebSocket socket, HttpInterfaceOptions options) : IDisposable
{
    /// <summary>
    /// Larger responses wait for room. Smaller responses need little memory even at the connection's request limit.
    /// </summary>
    public const int SmallBytesMax = 4096;

    private readonly Channel<(IMessage Frame, int Bytes)> _waiting =
        Channel.CreateUnbounded<(IMessage, int)>(new UnboundedChannelOptions { SingleReader = true });
    private readonly OutgoingFrames _frames = new();
    private readonly byte[] _message = GC.AllocateUninitializedArray<byte>(Limits.MessageBytesMax);
    private CancellationTokenSource _sendTimeout = new();
    private readonly SemaphoreSlim _turn = new(1);
    private TaskCompletionSource? _room;
    private long _waitingBytes;

    /// <summary>Whether the connection was aborted because the client did not read.</summary>
    public bool Overflowed { get; private set; }

    private bool HasNoRoom => Interlocked.Read(ref _waitingBytes) >= options.WatchBytesMax;

    public void Send(ServerFrame frame) => Send(frame, frame.CalculateSize());

    /// <summary>Queues a frame.</summary>
    /// <param name="bytes">The frame's size.</param>
    public void Send(IMessage frame, int bytes)
    {
        if (Interlocked.Add(ref _waitingBytes, bytes) <= options.OutgoingBytesMax)
        {
            _waiting.Writer.TryWrite((frame, bytes));
            return;
        }
        Overflowed = true;
        _waiting.Writer.TryComplete();
        socket.Abort();
    }

    /// <summary>Queues a shared page. This method invokes no callbacks, so the caller can hold a lock.</summary>
    /// <returns>False if there is no room.</returns>
    public bool TrySendPage(long correlationId, ByteString page)
    {
        EncodedPageFrame frame = new() { CorrelationId = correlationId, WatchPage = page };
        int bytes = frame.CalculateSize();
        if (Interlocked.Read(ref _waitingBytes) + bytes > options.WatchBytesMax)
            return false;
        Interlocked.Add(ref _waitingBytes, bytes);
        return _waiting.Writer.TryWrite((frame, bytes));
    }

    /// <summary>
    /// Waits for room and calls <paramref name="send"/>, which queues one large frame. Callers take turns, so that a
    /// thousand watches or reads cannot fill the outbox at once.
    /// </summary>
    public async Task WhenRoomAsync(Action send, CancellationToken abandoned)
    {
        await _turn.WaitAsync(abandoned);
        try
        {
            await WhenRoomAsync(abandoned);
            send();
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>
    /// Completes when there is room for a large frame. If the connection is lost, only cancellation ends the wait.
    /// </summary>
    public async Task WhenRoomAsync(CancellationToken abandoned)
    {
        while (HasNoRoom)
        {
            TaskCompletionSource room = new(TaskCreationOptions.RunContinuationsAsynchronously);
            room = Interlocked.CompareExchange(ref _room, room, null) ?? room;
            // Check again, because a send that completed in between did not signal this waiter.
            if (HasNoRoom)
                await room.Task.WaitAsync(abandoned);
        }
    }

    /// <summary>Stops accepting frames. Frames that are already queued are still sent.</summary>
    public void Complete() => _waiting.Writer.TryComplete();

    /// <summary>
    /// Runs the send loop until the queue is empty after <see cref="Complete"/> or the connection is lost.
    /// </summary>
    public async Task RunAsync()
    {
        try
        {
            while (await _waiting.Reader.WaitToReadAsync())
                await SendWaitingAsync();
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException or ObjectDisposedException)
        {
            // The read loop sees the same failure and reports it.
            _waiting.Writer.TryComplete();
            socket.Abort();
        }
    }

    public void Dispose()
    {
        _sendTimeout.Dispose();
        _turn.Dispose();
    }

    private async Task SendWaitingAsync()
    {
        while (true)
        {
            while (_waiting.Reader.TryRead(out (IMessage Frame, int Bytes) next))
                Add(next.Frame, next.Bytes);
            long before = _frames.PendingBytes;
            int written = _frames.WriteMessage(_message);
            if (written == 0)
                return;
            ArmSendTimeout();
            await socket.SendAsync(_message.AsMemory(0, written), WebSocketMessageType.Binary,
                WebSocketMessageFlags.EndOfMessage, _sendTimeout.Token);
            Interlocked.Add(ref _waitingBytes, _frames.PendingBytes - before);
            if (!HasNoRoom)
                Interlocked.Exchange(ref _room, null)?.TrySetResult();
        }
    }

    // Small pages also use the bulk queue, so that the pages of a watch stay in order.
    private void Add(IMessage frame, int bytes)
    {
        if (bytes > SmallBytesMax || frame is EncodedPageFrame or ServerFrame { WatchPage: not null })
            _frames.AddBulk(frame, bytes);
        else
            _frames.Add(frame, bytes);
    }

    // If the client does not read a message in time, the timeout aborts the connection.
    private void ArmSendTimeout()
    {
        if (!_sendTimeout.TryReset())
        {
            _sendTimeout.Dispose();
            _sendTimeout = new CancellationTokenSource();
        }
        _sendTimeout.CancelAfter(options.PingTimeout);
    }
}
