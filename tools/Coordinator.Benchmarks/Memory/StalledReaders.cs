using System.Net.Sockets;
using System.Net.WebSockets;
using Coordinator.Benchmarks.Compare;
using Coordinator.Contracts;

namespace Coordinator.Benchmarks.Memory;

/// <summary>Opens requests whose responses are never read. The connections stay open until disposal.</summary>
internal sealed class StalledReaders(string address) : IDisposable
{
    private const int TcpMaxSegmentOption = 2;

    private readonly HttpMessageInvoker _http = new(new SocketsHttpHandler { ConnectCallback = ConnectAsync });
    private readonly List<IDisposable> _open = [];

    /// <summary>Completes when the headers have arrived.</summary>
    public async Task GetAsync(string path)
    {
        using HttpRequestMessage request = new(HttpMethod.Get, $"{address}/v1/{path}");
        Keep((await _http.SendAsync(request, CancellationToken.None)).EnsureSuccessStatusCode());
    }

    public async Task WatchAsync(string key)
    {
        ClientWebSocket socket = new();
        Keep(socket);
        await socket.ConnectAsync(WireConnection.UriOf(address), _http, CancellationToken.None);
        ClientFrame[] frames =
        [
            new() { CorrelationId = 1, Hello = new() { ProtocolVersion = Limits.ProtocolVersion } },
            new() { CorrelationId = 2, Watch = new() { Config = new() { Key = key } } },
        ];
        foreach (ClientFrame frame in frames)
            await socket.SendAsync(WireConnection.MessageOf(frame), WebSocketMessageType.Binary, endOfMessage: true, CancellationToken.None);
    }

    public void Dispose()
    {
        _open.ForEach(open => open.Dispose());
        _http.Dispose();
    }

    /// <summary>With the segments of a real network, the kernel buffers only a small part of a response.</summary>
    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 16 * 1024 };
        socket.SetRawSocketOption((int)ProtocolType.Tcp, TcpMaxSegmentOption, BitConverter.GetBytes(1400));
        await socket.ConnectAsync(context.DnsEndPoint, cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private void Keep(IDisposable open)
    {
        lock (_open)
            _open.Add(open);
    }
}
