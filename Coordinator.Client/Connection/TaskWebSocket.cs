using System.Diagnostics;
using System.Net.WebSockets;

namespace Coordinator.Client.Connection;

/// <summary>
/// Adapts an asynchronous WebSocket by blocking on its tasks. The tasks complete on the thread pool, so nothing is
/// received while the pool is starved.
/// </summary>
/// <param name="stalled">Called repeatedly while a send is blocked.</param>
internal sealed class TaskWebSocket(WebSocket socket, Action stalled, CancellationToken aborted) : IMessageSocket
{
    private static readonly TimeSpan StallInterval = TimeSpan.FromMilliseconds(100);
    private long _heardAt = Stopwatch.GetTimestamp();

    public TimeSpan Silence => Stopwatch.GetElapsedTime(Volatile.Read(ref _heardAt));

    public int Receive(byte[] message, out string end)
    {
        int length = 0;
        ValueWebSocketReceiveResult part;
        do
        {
            part = socket.ReceiveAsync(message.AsMemory(length), aborted).AsTask().GetAwaiter().GetResult();
            length += part.Count;
            Volatile.Write(ref _heardAt, Stopwatch.GetTimestamp());
        }
        while (!part.EndOfMessage && part.MessageType != WebSocketMessageType.Close && length < message.Length);
        end = part.MessageType switch
        {
            WebSocketMessageType.Binary => "",
            WebSocketMessageType.Close =>
                $"The server closed the connection: {socket.CloseStatus} {socket.CloseStatusDescription}".TrimEnd(),
            _ => "The server sent a text message instead of binary frames.",
        };
        return end.Length == 0 ? length : -1;
    }

    public void Send(Memory<byte> message) => Finish(
        socket.SendAsync(message[IMessageSocket.HeaderRoom..], WebSocketMessageType.Binary, true, aborted).AsTask());

    public TimeSpan Tend() => Timeout.InfiniteTimeSpan;

    public void SendClose() => Finish(socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, aborted));

    public void Abort() => socket.Abort();

    public void Dispose() => socket.Dispose();

    private void Finish(Task sending)
    {
        while (Task.WaitAny([sending], StallInterval) < 0)
            stalled();
        sending.GetAwaiter().GetResult();
    }
}
