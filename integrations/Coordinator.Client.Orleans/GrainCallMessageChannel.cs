using System.Net.WebSockets;
using Coordinator.Contracts.Orleans;
using Coordinator.Transport.Channels;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Client.Orleans;

/// <summary>
/// The client's end of a channel over grain calls. Invariant: a failed grain call ends the connection, because the
/// client cannot know whether the message arrived.
/// </summary>
internal sealed class GrainCallMessageChannel : IMessageChannel
{
    /// <summary>A placeholder address, which appears only in messages.</summary>
    public const string Endpoint = "http://orleans-cluster";

    private readonly IGrainFactory _grains;
    private readonly PendingGrainCalls _calls;
    private readonly IConnectionGrain _grain;
    private long _sent;
    private long _received;
    private int _hasEnded;
    private volatile Exception? _filterError;

    /// <summary>Creates a connection that a new connection grain serves.</summary>
    /// <param name="calls">Tracks the open connection and its pending grain calls.</param>
    public GrainCallMessageChannel(IGrainFactory grains, PendingGrainCalls calls)
    {
        _grains = grains;
        _calls = calls;
        try
        {
            _grain = grains.GetGrain<IConnectionGrain>(Guid.NewGuid());
        }
        catch (ArgumentException e)
        {
            throw new IOException(ServingSiloFinder.NoHost, e);
        }
        calls.Begin();
    }

    public void Abort()
    {
        // Calling the grain of a connection that has ended would activate the grain again.
        bool isReachable = Volatile.Read(ref _hasEnded) == 0 && !_grains.IsSiloStopping();
        try
        {
            if (TryEnd() && isReachable)
                _grain.CloseAsync().Ignore();
        }
        // The Orleans client or silo has been disposed, so the grain cannot be notified.
        catch (Exception)
        {
            return;
        }
    }

    public ValueTask CloseAsync(WebSocketCloseStatus status, CancellationToken cancellationToken) =>
        Volatile.Read(ref _hasEnded) == 0 && !_grains.IsSiloStopping() ? new ValueTask(_grain.CloseAsync()) : default;

    public void Dispose() => Abort();

    public ValueTask SendAsync(ReadOnlyMemory<byte> message, CancellationToken cancellationToken) =>
        new(SendCountedAsync(message.ToArray()).WaitAsync(cancellationToken));

    public async ValueTask<ChannelReadResult> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        byte[]? message = null;
        while (message is null)
            message = await ReceiveCountedAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        _received++;
        if (message.Length > 0)
            return ChannelReadResult.Copy(message, buffer);
        TryEnd();
        return ChannelReadResult.Closed;
    }

    private async Task SendCountedAsync(byte[] message)
    {
        using PendingGrainCalls.Scope call = _calls.Open();
        ThrowIfEnded();
        long number = _sent++;
        try
        {
            await _grain.SendAsync(number, message).ConfigureAwait(false);
        }
        catch (Exception e) when (number == 0 && MightComeFromFilter(e))
        {
            _filterError = e;
            throw FilterRejection(e);
        }
    }

    private async Task<byte[]?> ReceiveCountedAsync()
    {
        using PendingGrainCalls.Scope call = _calls.Open();
        ThrowIfEnded();
        try
        {
            return await _grain.ReceiveAsync(_received).ConfigureAwait(false);
        }
        catch (Exception e) when (_received == 0 && MightComeFromFilter(e))
        {
            _filterError = e;
            throw FilterRejection(e);
        }
    }

    /// <summary>
    /// The grain accepts a connection's first calls, and Orleans fails them only with these types. The last one occurs
    /// before Orleans has started.
    /// </summary>
    private static bool MightComeFromFilter(Exception e) =>
        e is not (OrleansException or TimeoutException or OperationCanceledException or ObjectDisposedException or IOException or NullReferenceException);

    private static IOException FilterRejection(Exception cause) => new(
        "A grain call filter probably rejected the connection. Let your filters pass the interfaces in Coordinator.Contracts.Orleans and "
        + "Coordinator.Grains.Orleans, or call UseCoordinator(\"connection name\") of the package Coordinator.Hosting.Orleans, which bypasses the "
        + "silo's filters. The error was:",
        cause);

    private void ThrowIfEnded()
    {
        // A rejected send also ends the receive, and the client reports whichever failure arrives first.
        if (Volatile.Read(ref _hasEnded) != 0)
            throw _filterError is { } cause ? FilterRejection(cause) : new IOException("The connection is closed.");
    }

    private bool TryEnd()
    {
        if (Interlocked.Exchange(ref _hasEnded, 1) != 0)
            return false;
        _calls.End();
        return true;
    }
}
