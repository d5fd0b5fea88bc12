using System.Net.WebSockets;
using Coordinator.Contracts.Orleans;
using Coordinator.Grains;
using Orleans;

namespace Coordinator.Client.Orleans;

/// <summary>
/// The client side of a connection over grain calls, exposed as a WebSocket. Invariant: a failed grain call ends the
/// connection, because the client cannot know whether the message arrived.
/// </summary>
internal sealed class GrainSocket : WebSocket
{
    private readonly IGrainFactory _grains;
    private readonly OpenCalls _calls;
    private readonly IConnectionGrain _grain;
    private readonly CancellationTokenSource _aborted = new();
    private long _sent;
    private long _received;
    private int _hasEnded;
    private WebSocketState _state = WebSocketState.Open;

    /// <summary>Creates a connection that a new connection grain serves.</summary>
    /// <param name="calls">Tracks the open connection and its pending grain calls.</param>
    public GrainSocket(IGrainFactory grains, OpenCalls calls)
    {
        _grains = grains;
        _calls = calls;
        _grain = grains.GetGrain<IConnectionGrain>(Guid.NewGuid());
        calls.Begin();
    }

    /// <summary>
    /// Whether the connection grain might still be active. Calling a deactivated grain would activate it again.
    /// </summary>
    private bool MayBeOpen => _state != WebSocketState.CloseReceived && _grains.ReachesOthers();

    public override WebSocketCloseStatus? CloseStatus =>
        _state == WebSocketState.CloseReceived ? WebSocketCloseStatus.EndpointUnavailable : null;

    public override string? CloseStatusDescription => null;

    public override WebSocketState State => _state;

    public override string? SubProtocol => null;

    public override void Abort()
    {
        if (_state is WebSocketState.Aborted or WebSocketState.Closed)
            return;
        bool mayBeOpen = MayBeOpen;
        _state = WebSocketState.Aborted;
        _ = _aborted.CancelAsync();
        End();
        try
        {
            if (mayBeOpen)
                _grain.CloseAsync().Ignore();
        }
        // The Orleans client or silo has been disposed, so the grain cannot be notified.
        catch (Exception)
        {
            return;
        }
    }

    public override async Task CloseOutputAsync(
        WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken)
    {
        bool mayBeOpen = MayBeOpen;
        _state = WebSocketState.CloseSent;
        if (mayBeOpen)
            await _grain.CloseAsync().ConfigureAwait(false);
    }

    public override Task CloseAsync(
        WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
        CloseOutputAsync(closeStatus, statusDescription, cancellationToken);

    public override void Dispose()
    {
        Abort();
        _aborted.Dispose();
    }

    public override async Task SendAsync(
        ArraySegment<byte> buffer, WebSocketMessageType messageType, bool endOfMessage, CancellationToken cancellationToken) =>
        await SendCountedAsync([.. buffer]).WaitAsync(cancellationToken).ConfigureAwait(false);

    public override async Task<WebSocketReceiveResult> ReceiveAsync(
        ArraySegment<byte> buffer, CancellationToken cancellationToken)
    {
        while (true)
        {
            _aborted.Token.ThrowIfCancellationRequested();
            byte[]? message = await ReceiveCountedAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            if (message is null)
                continue;
            _received++;
            if (message.Length == 0)
            {
                _state = WebSocketState.CloseReceived;
                End();
                return new WebSocketReceiveResult(0, WebSocketMessageType.Close, endOfMessage: true);
            }
            message.CopyTo(buffer.AsSpan());
            return new WebSocketReceiveResult(message.Length, WebSocketMessageType.Binary, endOfMessage: true);
        }
    }

    private async Task SendCountedAsync(byte[] message)
    {
        using OpenCalls.Scope call = _calls.Open();
        ThrowIfEnded();
        await _grain.SendAsync(_sent++, message).ConfigureAwait(false);
    }

    private async Task<byte[]?> ReceiveCountedAsync()
    {
        using OpenCalls.Scope call = _calls.Open();
        ThrowIfEnded();
        return await _grain.ReceiveAsync(_received).ConfigureAwait(false);
    }

    private void ThrowIfEnded()
    {
        if (Volatile.Read(ref _hasEnded) != 0)
            throw new WebSocketException(WebSocketError.ConnectionClosedPrematurely);
    }

    private void End()
    {
        if (Interlocked.Exchange(ref _hasEnded, 1) == 0)
            _calls.End();
    }
}
