using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Coordinator.Contracts.Framing;
using Coordinator.Peers;

namespace Coordinator.Server.Wire;

/// <summary>
/// Reads a connection's messages one at a time into a single buffer. The reader never buffers more than the message
/// size limit, and it stops reading after an error.
/// </summary>
[RunsOnDedicatedThreads]
internal sealed class WireMessageReader(IMessageChannel channel)
{
    private readonly byte[] _message = GC.AllocateUninitializedArray<byte>(Limits.MessageBytesMax);
    private readonly FrameDecoder<ClientFrame> _decoder = FrameDecoder.ForSilo();

    /// <summary>Reads the next message and adds its frames to the list.</summary>
    /// <param name="deadline">Aborts the connection when canceled.</param>
    public async ValueTask<WireReadResult> ReadAsync(List<ClientFrame> frames, CancellationToken deadline)
    {
        ChannelReadResult read = await channel.ReceiveAsync(_message, deadline);
        if (read.IsClosed)
            return new WireReadResult.Closed();
        if (read.IsInvalid)
            return new WireReadResult.Failed(new FramingError(read.Error, read.Reason));
        return _decoder.Decode(_message.AsSpan(0, read.Length), frames) is { } error
            ? new WireReadResult.Failed(error)
            : WireReadResult.More;
    }

    /// <summary>
    /// Discards incoming messages until the client closes the connection. This gives the client time to read the error
    /// that explains the rejection.
    /// </summary>
    public async Task DiscardAsync(CancellationToken deadline)
    {
        while (!(await channel.ReceiveAsync(_message, deadline)).IsClosed)
        {
        }
    }
}

/// <summary>The outcome of reading one message.</summary>
internal abstract record WireReadResult
{
    public static Frames More { get; } = new();

    public sealed record Frames : WireReadResult;

    /// <summary>The client has closed the connection.</summary>
    public sealed record Closed : WireReadResult;

    /// <summary>The message is malformed. Frames that precede the error may have been added.</summary>
    public sealed record Failed(FramingError Error) : WireReadResult;
}
