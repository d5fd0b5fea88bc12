using System.Net.WebSockets;
using System.Threading.Channels;

namespace Coordinator.Server.Instances;

/// <summary>
/// One end of a conversation, which is a logical connection between two instances through a <see cref="MessageTable"/>.
/// It is exposed as a WebSocket. An empty message marks the end of the conversation.
/// </summary>
internal sealed class MessageSocket(MessageTable table, Guid conversation, Guid other) : WebSocket
{
    private readonly Channel<byte[]> _received = Channel.CreateUnbounded<byte[]>();
    private volatile WebSocketState _state = WebSocketState.Open;
    private int _sent;

    public Guid Conversation => conversation;

    /// <summary>The other instance's address in the message table.</summary>
    public Guid Other => other;

    public override WebSocketCloseStatus? CloseStatus => null;

    public override string? CloseStatusDescription => null;

    public override string? SubProtocol => null;

    public override WebSocketState State => _state;

    /// <summary>Queues an incoming message without blocking.</summary>
    public void Receive(byte[] message) => _received.Writer.TryWrite(message);

    /// <summary>Aborts the conversation and notifies the other end if possible.</summary>
    public override void Abort()
    {
        if (_state == WebSocketState.Open)
        {
            _state = WebSocketState.Aborted;
            table.Post(this, Interlocked.Increment(ref _sent), []);
        }
        table.Forget(this);
        _received.Writer.TryComplete();
    }

    public override void Dispose() => Abort();

    public override Task CloseOutputAsync(WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
        SendAsync(ArraySegment<byte>.Empty, WebSocketMessageType.Close, endOfMessage: true, cancellationToken);

    public override Task CloseAsync(WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
        CloseOutputAsync(closeStatus, statusDescription, cancellationToken);

    public override Task SendAsync(ArraySegment<byte> buffer, WebSocketMessageType messageType, bool endOfMessage, CancellationToken cancellationToken) =>
        table.Post(this, Interlocked.Increment(ref _sent), [.. buffer]).WaitAsync(cancellationToken);

    public override async Task<WebSocketReceiveResult> ReceiveAsync(ArraySegment<byte> buffer, CancellationToken cancellationToken)
    {
        byte[] message;
        try
        {
            message = await _received.Reader.ReadAsync(cancellationToken);
        }
        catch (ChannelClosedException e)
        {
            throw new WebSocketException(WebSocketError.ConnectionClosedPrematurely, e);
        }
        if (message.Length == 0)
        {
            _state = WebSocketState.CloseReceived;
            return new WebSocketReceiveResult(0, WebSocketMessageType.Close, endOfMessage: true);
        }
        message.CopyTo(buffer.AsSpan());
        return new WebSocketReceiveResult(message.Length, WebSocketMessageType.Binary, endOfMessage: true);
    }
}
