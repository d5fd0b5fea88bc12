using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net.WebSockets;
using Coordinator.Contracts;
using Coordinator.Transport.Framing;
using Google.Protobuf;

namespace Coordinator.Benchmarks.Compare;

/// <summary>A minimal wire protocol connection to a silo, which supports only small requests.</summary>
internal sealed class WireConnection : IAsyncDisposable
{
    private static readonly TimeSpan SessionTtl = TimeSpan.FromHours(1);

    private readonly ClientWebSocket _socket = new();
    private readonly SemaphoreSlim _sending = new(1);
    private readonly ConcurrentDictionary<long, TaskCompletionSource<ServerFrame>> _open = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly FrameDecoder<ServerFrame> _decoder = FrameDecoder.ForClient();
    private Task _receiving = Task.CompletedTask;
    private long _lastId;

    private WireConnection()
    {
    }

    public static Task<WireConnection> OpenAsync(string address, CancellationToken cancellationToken) =>
        OpenAsync(address, token: null, cancellationToken);

    /// <summary>Opens a connection.</summary>
    /// <param name="token">The access token, or <see langword="null"/> if authentication is disabled.</param>
    public static async Task<WireConnection> OpenAsync(string address, string? token, CancellationToken cancellationToken)
    {
        WireConnection connection = new();
        try
        {
            if (token is not null)
                connection._socket.Options.SetRequestHeader("Authorization", $"Bearer {token}");
            await connection._socket.ConnectAsync(UriOf(address), cancellationToken);
            connection._receiving = connection.ReceiveAsync();
            ServerFrame welcome = await connection.RequestAsync(new ClientFrame
            {
                Hello = new Hello { ProtocolVersion = Limits.ProtocolVersion, ClientName = "benchmark" },
            }).WaitAsync(cancellationToken);
            return welcome.Failure is { } failure ? throw new WebSocketException(failure.Message) : connection;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    public static Uri UriOf(string address)
    {
        UriBuilder uri = new(address) { Scheme = Uri.UriSchemeWs };
        uri.Path = $"{uri.Path.TrimEnd('/')}/v1/connect";
        return uri.Uri;
    }

    public static byte[] MessageOf(ClientFrame frame)
    {
        byte[] message = new byte[FrameLimits.HeaderBytes + frame.CalculateSize()];
        BinaryPrimitives.WriteInt32LittleEndian(message, message.Length - FrameLimits.HeaderBytes);
        frame.WriteTo(message.AsSpan(FrameLimits.HeaderBytes));
        return message;
    }

    public async Task<ServerFrame> RequestAsync(ClientFrame frame)
    {
        frame.CorrelationId = Interlocked.Increment(ref _lastId);
        TaskCompletionSource<ServerFrame> response = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _open[frame.CorrelationId] = response;
        byte[] message = MessageOf(frame);
        await _sending.WaitAsync();
        try
        {
            await _socket.SendAsync(message, WebSocketMessageType.Binary, endOfMessage: true, _ended.Token);
        }
        finally
        {
            _sending.Release();
        }
        return await response.Task.WaitAsync(_ended.Token);
    }

    /// <summary>Sends a query, and receives a large result without parsing it. No other request can be open.</summary>
    public async Task<ErrorCode> QueryAndDiscardAsync(Query query)
    {
        _decoder.Filter ??= new LargeResultDiscarder(() => Complete(new ServerFrame { CorrelationId = _lastId, Query = new QueryResponse() }));
        return (await RequestAsync(new ClientFrame { Query = query })).Query.Error;
    }

    /// <summary>Executes a command.</summary>
    /// <exception cref="InvalidOperationException">The silo rejected the command.</exception>
    public async Task<CommandResult> ExecuteAsync(Command command)
    {
        CommandResponse? response = (await RequestAsync(new ClientFrame { Command = command })).Command;
        return response?.Result is { Error: ErrorCode.Ok } result
            ? result
            : throw new InvalidOperationException($"{command.OperationCase} was rejected: {response?.Result?.Error} {response?.Message}");
    }

    /// <summary>Opens a session whose TTL is long enough to need no keep-alives during a benchmark.</summary>
    public async Task<long> OpenSessionAsync()
    {
        CreateSession create = new()
        {
            Nonce = ByteString.CopyFrom(Guid.NewGuid().ToByteArray()),
            TtlUs = (long)SessionTtl.TotalMicroseconds,
            Metadata = "benchmark",
        };
        return (await ExecuteAsync(new Command { CreateSession = create })).SessionId;
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        await _receiving;
        _socket.Dispose();
        _sending.Dispose();
        _ended.Dispose();
    }

    private async Task ReceiveAsync()
    {
        byte[] message = new byte[Limits.MessageBytesMax];
        List<ServerFrame> frames = [];
        try
        {
            while (true)
            {
                int length = 0;
                ValueWebSocketReceiveResult part;
                do
                {
                    part = await _socket.ReceiveAsync(message.AsMemory(length), _ended.Token);
                    length += part.Count;
                }
                while (!part.EndOfMessage);
                if (part.MessageType == WebSocketMessageType.Close)
                    throw new WebSocketException($"The silo closed the connection: {_socket.CloseStatusDescription}");
                if (_decoder.Decode(message.AsSpan(0, length), frames) is { } error)
                    throw new WebSocketException(error.Message);
                foreach (ServerFrame frame in frames)
                    Complete(frame);
                frames.Clear();
            }
        }
        catch (Exception e)
        {
            foreach (TaskCompletionSource<ServerFrame> response in _open.Values)
                response.TrySetException(e);
        }
    }

    private void Complete(ServerFrame frame)
    {
        if (_open.TryRemove(frame.CorrelationId, out TaskCompletionSource<ServerFrame>? response))
            response.SetResult(frame);
    }

    private sealed class LargeResultDiscarder(Action received) : ILargeFrameFilter
    {
        public bool Keeps(Fragment piece, out FramingError? error)
        {
            error = null;
            if (piece.Last)
                received();
            return false;
        }

        public bool Keeps(ReadOnlySpan<byte> frame) => false;
    }
}
