using System.Net.Sockets;
using System.Net.WebSockets;
using Coordinator.Contracts;

namespace Coordinator.Server.Instances.Streams;

/// <summary>
/// The primary instance's end of a stream. All I/O blocks, because asynchronous I/O completes on the thread pool.
/// </summary>
/// <remarks>
/// One thread reads and starts the requests. A second thread runs their continuations and writes. Responses that
/// complete together therefore share a message. Both threads have the same synchronization context, so that a received
/// message is processed on the reading thread.
/// </remarks>
/// <param name="heard">Called when data arrives.</param>
internal sealed class ServedStream(Socket socket, Stream stream, Action? heard) : WebSocket
{
    private readonly ThreadContext _reads = new();
    private readonly ThreadContext _continuations = new();
    private readonly byte[] _message = GC.AllocateUninitializedArray<byte>(StreamProtocol.HeaderBytes + Limits.MessageBytesMax);
    private volatile bool _isAborted;

    public override WebSocketCloseStatus? CloseStatus => null;

    public override string? CloseStatusDescription => null;

    public override string? SubProtocol => null;

    public override WebSocketState State => _isAborted ? WebSocketState.Aborted : WebSocketState.Open;

    /// <summary>Runs <paramref name="serve"/> to its end. The calling thread becomes the reading thread.</summary>
    public void Run(Func<WebSocket, Task> serve)
    {
        Thread writer = new(() => _continuations.Run(_continuations)) { IsBackground = true, Name = "Coordinator stream, writing" };
        writer.UnsafeStart();
        SynchronizationContext.SetSynchronizationContext(_continuations);
        Task serving = ServeAsync(serve);
        _reads.Run(_continuations);
        writer.Join();
        serving.GetAwaiter().GetResult();
    }

    public override void Abort()
    {
        _isAborted = true;
        socket.Dispose();
    }

    public override void Dispose() => Abort();

    public override Task CloseOutputAsync(WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
        SendAsync(ArraySegment<byte>.Empty, WebSocketMessageType.Close, endOfMessage: true, cancellationToken);

    public override Task CloseAsync(WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
        CloseOutputAsync(closeStatus, statusDescription, cancellationToken);

    /// <summary>Writes a message before it returns. The stream's stall limit takes the place of the token.</summary>
    public override Task SendAsync(ArraySegment<byte> buffer, WebSocketMessageType messageType, bool endOfMessage, CancellationToken cancellationToken)
    {
        buffer.AsSpan().CopyTo(_message.AsSpan(StreamProtocol.HeaderBytes));
        try
        {
            StreamProtocol.Write(stream, _message.AsSpan(0, StreamProtocol.HeaderBytes + buffer.Count));
            return Task.CompletedTask;
        }
        catch (Exception e) when (StreamProtocol.IsLost(e))
        {
            return Task.FromException(new WebSocketException(WebSocketError.ConnectionClosedPrematurely, e));
        }
    }

    public override async Task<WebSocketReceiveResult> ReceiveAsync(ArraySegment<byte> buffer, CancellationToken cancellationToken)
    {
        ValueWebSocketReceiveResult received = await ReceiveAsync(buffer.AsMemory(), cancellationToken);
        return new WebSocketReceiveResult(received.Count, received.MessageType, received.EndOfMessage);
    }

    public override ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        TaskCompletionSource<ValueWebSocketReceiveResult> received = new();
        _reads.Post(_ => Receive(buffer, received, cancellationToken), null);
        return new ValueTask<ValueWebSocketReceiveResult>(received.Task);
    }

    private void Receive(Memory<byte> buffer, TaskCompletionSource<ValueWebSocketReceiveResult> received, CancellationToken cancellationToken)
    {
        int length;
        try
        {
            using CancellationTokenRegistration registration = cancellationToken.Register(Abort);
            length = StreamProtocol.Read(stream, buffer.Span, heard);
        }
        catch (Exception e)
        {
            received.SetException(e is SocketException ? new WebSocketException(WebSocketError.ConnectionClosedPrematurely, e) : e);
            return;
        }
        WebSocketMessageType type = length == 0 ? WebSocketMessageType.Close : WebSocketMessageType.Binary;
        received.SetResult(new ValueWebSocketReceiveResult(length, type, endOfMessage: true));
    }

    private async Task ServeAsync(Func<WebSocket, Task> serve)
    {
        try
        {
            await serve(this);
        }
        finally
        {
            _reads.Complete();
            _continuations.Complete();
        }
    }
}
