using System.Net.WebSockets;
using System.Threading.Channels;

namespace Coordinator.Server.Orleans;

/// <summary>
/// A WebSocket implementation whose messages are carried by grain calls. It is the server side of a client connection
/// inside an Orleans cluster. Only a few messages are buffered in each direction, so a fast sender gets backpressure as
/// on a network.
/// </summary>
internal sealed class GrainCallWebSocket : WebSocket
{
    private const int MaxWaiting = 16;

    private readonly Channel<byte[]> _toSilo = Channel.CreateBounded<byte[]>(MaxWaiting);
    private readonly Channel<byte[]> _toClient = Channel.CreateBounded<byte[]>(MaxWaiting);
    private volatile bool _isAborted;
    private volatile bool _isClosed;

    public override WebSocketCloseStatus? CloseStatus => null;

    public override string? CloseStatusDescription => null;

    public override string? SubProtocol => null;

    public override WebSocketState State =>
        _isAborted ? WebSocketState.Aborted : _isClosed ? WebSocketState.CloseSent : WebSocketState.Open;

    /// <summary>Passes a message from the client to the silo.</summary>
    /// <exception cref="ChannelClosedException">The connection is closed.</exception>
    public ValueTask WriteFromClientAsync(byte[] message) => _toSilo.Writer.WriteAsync(message);

    /// <summary>Signals that the client will send no more messages.</summary>
    public void CompleteInput() => _toSilo.Writer.TryComplete();

    /// <summary>Reads the next message from the silo to the client.</summary>
    /// <returns>The message, null on timeout, or an empty array if the connection is closed.</returns>
    public async Task<byte[]?> ReadForClientAsync(TimeSpan timeout, TimeProvider time)
    {
        try
        {
            // Apply the timeout to WaitToReadAsync instead of ReadAsync. A read that timed out would stay pending and
            // would consume and lose the next message.
            return await _toClient.Reader.WaitToReadAsync().AsTask().WaitAsync(timeout, time)
                && _toClient.Reader.TryRead(out byte[]? message) ? message : [];
        }
        catch (TimeoutException)
        {
            return null;
        }
    }

    public override void Abort()
    {
        _isAborted = true;
        _toSilo.Writer.TryComplete();
        _toClient.Writer.TryComplete();
    }

    public override Task CloseOutputAsync(
        WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken)
    {
        _isClosed = true;
        _toClient.Writer.TryComplete();
        return Task.CompletedTask;
    }

    public override Task CloseAsync(
        WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
        CloseOutputAsync(closeStatus, statusDescription, cancellationToken);

    public override void Dispose() => Abort();

    public override async Task SendAsync(
        ArraySegment<byte> buffer, WebSocketMessageType messageType, bool endOfMessage, CancellationToken cancellationToken)
    {
        try
        {
            await _toClient.Writer.WriteAsync([.. buffer], cancellationToken);
        }
        catch (ChannelClosedException e)
        {
            throw new WebSocketException(WebSocketError.ConnectionClosedPrematurely, e);
        }
    }

    public override async Task<WebSocketReceiveResult> ReceiveAsync(
        ArraySegment<byte> buffer, CancellationToken cancellationToken)
    {
        try
        {
            byte[] message = await _toSilo.Reader.ReadAsync(cancellationToken);
            if (message.Length > buffer.Count)
                throw new WebSocketException(WebSocketError.InvalidMessageType, "The message exceeds the maximum message size.");
            message.CopyTo(buffer.AsSpan());
            return new WebSocketReceiveResult(message.Length, WebSocketMessageType.Binary, endOfMessage: true);
        }
        catch (ChannelClosedException) when (!_isAborted)
        {
            return new WebSocketReceiveResult(0, WebSocketMessageType.Close, endOfMessage: true);
        }
        catch (ChannelClosedException e)
        {
            throw new WebSocketException(WebSocketError.ConnectionClosedPrematurely, e);
        }
    }
}
