using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// A proxy between a client and the PostgreSQL server's socket. The proxy can delay data in either direction. It can
/// also disconnect the client and still deliver the delayed data to the server.
/// </summary>
public sealed class PostgresProxy : IAsyncDisposable
{
    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly ConcurrentQueue<Link> _links = new();
    private readonly Task _accepting;

    /// <param name="port">The port to listen on, or 0 to use a free port.</param>
    public PostgresProxy(string serverSocket, int port = 0)
    {
        ServerSocket = serverSocket;
        // Tests open the port again after an outage. Meanwhile, any outgoing connection could take an ephemeral port.
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, port == 0 ? FreePort.Find() : port));
        _listener.Listen();
        Port = ((IPEndPoint)_listener.LocalEndPoint!).Port;
        _accepting = AcceptAsync();
    }

    public int Port { get; }

    /// <summary>The socket of the server that new connections reach.</summary>
    public string ServerSocket { get; set; }

    /// <summary>The number of connections that clients have opened.</summary>
    public int Connections => _links.Count;

    /// <summary>The number of bytes received from clients, whether or not they were forwarded.</summary>
    public long RequestedBytes => _links.Sum(link => link.RequestedBytes);

    /// <summary>The number of bytes received from the server, whether or not they were forwarded.</summary>
    public long ResponseBytes => _links.Sum(link => link.ResponseBytes);

    /// <summary>
    /// Holds back further requests on the currently open connections. New connections are not affected.
    /// </summary>
    public void HoldRequests() => ForEach(link => link.HoldRequests());

    public void HoldResponses() => ForEach(link => link.HoldResponses());

    public void Release() => ForEach(link => link.Release());

    public void ReleaseResponses() => ForEach(link => link.ReleaseResponses());

    /// <summary>Forwards the responses that are currently held, and continues to hold later ones.</summary>
    public void PassHeldResponses() => ForEach(link => link.PassHeldResponses());

    /// <summary>Closes the client side of the currently open connections.</summary>
    public void CutClients() => ForEach(link => link.CutClient());

    /// <summary>Closes the server side of the connections whose client side was cut. Held data is discarded.</summary>
    public void DiscardCut()
    {
        for (int left = _links.Count; left > 0 && _links.TryDequeue(out Link? link); left--)
        {
            if (link.IsCut)
            {
                link.Dispose();
            }
            else
            {
                _links.Enqueue(link);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        _listener.Dispose();
        await _accepting;
        ForEach(link => link.Dispose());
    }

    private void ForEach(Action<Link> action)
    {
        foreach (Link link in _links)
        {
            action(link);
        }
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                Socket client = await _listener.AcceptAsync();
                client.NoDelay = true;
                var server = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                try
                {
                    await server.ConnectAsync(new UnixDomainSocketEndPoint(ServerSocket));
                    // Register the connection before any data flows, so that it is included when a test holds or cuts
                    // the open connections.
                    var link = new Link(client, server);
                    _links.Enqueue(link);
                    link.Start();
                }
                catch (SocketException)
                {
                    client.Dispose();
                    server.Dispose();
                }
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The listener was closed by disposal.
        }
    }

    private sealed class Link : IDisposable
    {
        private readonly Socket _client;
        private readonly Socket _server;
        private volatile TaskCompletionSource _requests = Open();
        private volatile TaskCompletionSource _responses = Open();
        private volatile bool _cut;
        private long _requestedBytes;
        private long _responseBytes;

        public Link(Socket client, Socket server)
        {
            _client = client;
            _server = server;
        }

        public void Start()
        {
            _ = PumpAsync(
                _client, _server, () => _requests.Task, bytes => Interlocked.Add(ref _requestedBytes, bytes), () =>
                {
                    if (!_cut)
                    {
                        _server.Dispose();
                    }
                });
            _ = PumpAsync(
                _server, _client, () => _responses.Task, bytes => Interlocked.Add(ref _responseBytes, bytes), _client.Dispose);
        }

        public bool IsCut => _cut;

        public long RequestedBytes => Interlocked.Read(ref _requestedBytes);

        public long ResponseBytes => Interlocked.Read(ref _responseBytes);

        // Held requests must reach the server even if the client disconnects.
        public void HoldRequests()
        {
            _cut = true;
            _requests = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        public void HoldResponses() =>
            _responses = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Release()
        {
            _requests.TrySetResult();
            _responses.TrySetResult();
        }

        public void ReleaseResponses() => _responses.TrySetResult();

        public void PassHeldResponses()
        {
            TaskCompletionSource held = _responses;
            HoldResponses();
            held.TrySetResult();
        }

        public void CutClient()
        {
            _cut = true;
            _client.Dispose();
        }

        public void Dispose()
        {
            // Close the server side first, so that held data never reaches the server.
            _server.Dispose();
            _client.Dispose();
            Release();
        }

        private static TaskCompletionSource Open()
        {
            var open = new TaskCompletionSource();
            open.SetResult();
            return open;
        }

        private static async Task PumpAsync(
            Socket from, Socket to, Func<Task> gate, Action<int> received, Action ended)
        {
            byte[] buffer = new byte[64 * 1024];
            try
            {
                for (int count; (count = await from.ReceiveAsync(buffer)) > 0;)
                {
                    received(count);
                    await gate();
                    for (int sent = 0; sent < count;)
                    {
                        sent += await to.SendAsync(buffer.AsMemory(sent, count - sent));
                    }
                }
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                // One side has disconnected, which is expected.
            }

            ended();
        }
    }
}
