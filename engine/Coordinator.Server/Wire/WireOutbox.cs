using System.Net.WebSockets;
using System.Threading.Channels;
using Coordinator.Contracts;
using Coordinator.Contracts.Framing;
using Coordinator.Silo.Http;
using Google.Protobuf;

namespace Coordinator.Silo.Wire;

/// <summary>
/// The frames that wait to be sent on one connection. Any thread adds one; a single loop sends them, as many as fit in
/// each message. What is large, an answer to a read or a page of a watch, is added only when there is room, and goes behind all
/// else: keep-alives, releases and grants don't wait for it. Invariant: no more bytes wait than the options allow, so a client
/// that doesn't read loses its connection and costs nobody else anything.
/// </summary>
internal sealed class WireOutbox(WebSocket socket, HttpInterfaceOptions options) : IDisposable
{
    /// <summary>Larger answers wait for room. All the smaller ones that a connection may ask for at a time don't take much.</summary>
    public const int SmallBytesMax = 4096;

    private readonly Channel<(IMessage Frame, int Bytes)> _waiting =
        Channel.CreateUnbounded<(IMessage, int)>(new UnboundedChannelOptions { SingleReader = true });
    private readonly OutgoingFrames _frames = new();
    private readonly byte[] _message = GC.AllocateUninitializedArray<byte>(Limits.MessageBytesMax);
    private CancellationTokenSource _sendTimeout = new();
    private readonly SemaphoreSlim _turn = new(1);
    private TaskCompletionSource? _room;
    private long _waitingBytes;

    /// <summary>Whether the connection was given up because its client did not read.</summary>
    public bool Overflowed { get; private set; }

    private bool HasNoRoom => Interlocked.Read(ref _waitingBytes) >= options.WatchBytesMax;

    public void Send(ServerFrame frame) => Send(frame, frame.CalculateSize());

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

    /// <summary>Sends a page that others are sent too. Calls nobody, so a lock may be held.</summary>
    /// <returns>False: there is no room for it now.</returns>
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
    /// Calls <paramref name="send"/>, which sends one large frame, when there is room, for one after another: a thousand watches of
    /// one key, or a thousand reads, must not fill the outbox all at once.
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

    /// <summary>Completes when there is room for something large; never, if the connection is lost.</summary>
    public async Task WhenRoomAsync(CancellationToken abandoned)
    {
        while (HasNoRoom)
        {
            TaskCompletionSource room = new(TaskCreationOptions.RunContinuationsAsynchronously);
            room = Interlocked.CompareExchange(ref _room, room, null) ?? room;
            // Checked again: what was sent in between did not signal this waiter.
            if (HasNoRoom)
                await room.Task.WaitAsync(abandoned);
        }
    }

    /// <summary>No more will be sent; what waits still is.</summary>
    public void Complete() => _waiting.Writer.TryComplete();

    /// <summary>Ends when all was sent after <see cref="Complete"/>, or when the connection is lost.</summary>
    public async Task RunAsync()
    {
        try
        {
            while (await _waiting.Reader.WaitToReadAsync())
                await SendWaitingAsync();
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException or ObjectDisposedException)
        {
            // The reading side sees the same end and reports it.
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

    // A small page goes behind all else too, so that the pages of a watch keep their order.
    private void Add(IMessage frame, int bytes)
    {
        if (bytes > SmallBytesMax || frame is EncodedPageFrame or ServerFrame { WatchPage: not null })
            _frames.AddBulk(frame, bytes);
        else
            _frames.Add(frame, bytes);
    }

    // A send that its client does not take is ended by aborting the connection.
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
