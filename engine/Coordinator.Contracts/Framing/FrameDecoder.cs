using System.Buffers.Binary;
using Google.Protobuf;

namespace Coordinator.Contracts.Framing;

/// <summary>
/// Reads the frames out of one connection's messages, fragments put together. Invariant: after an error it is not
/// used again. Unknown fields are dropped: what this version doesn't understand must not reach the log through it.
/// </summary>
public sealed class FrameDecoder<T> where T : class, IMessage<T>
{
    private readonly MessageParser<T> _parser;
    private readonly Func<T, Fragment?> _fragmentOf;
    private readonly Reassembler _reassembler;
    private readonly Func<T, long, T>? _repeat;

    /// <param name="repeat">Makes a frame with the same page of a watch and another correlation id; null: these frames have no pages.</param>
    internal FrameDecoder(MessageParser<T> parser, Func<T, Fragment?> fragmentOf, ReassemblyLimits limits, Func<T, long, T>? repeat = null)
    {
        _repeat = repeat;
        _parser = parser.WithDiscardUnknownFields(true);
        _fragmentOf = fragmentOf;
        _reassembler = new Reassembler(limits);
    }

    /// <summary>Adds the frames of <paramref name="message"/> to <paramref name="frames"/>, in order.</summary>
    /// <returns>Null, or what is wrong; the frames before it have been added.</returns>
    public FramingError? Decode(ReadOnlySpan<byte> message, ICollection<T> frames)
    {
        ArgumentNullException.ThrowIfNull(frames);
        if (message.IsEmpty)
            return new FramingError(ErrorCode.InvalidRequest, "A message holds no frame.");
        if (message.Length > Limits.MessageBytesMax)
            return new FramingError(ErrorCode.RequestTooLarge, $"A message is over {Limits.MessageBytesMax} bytes.");
        T? before = null;
        ReadOnlySpan<byte> bodyBefore = [];
        while (!message.IsEmpty)
        {
            if (LengthProblem(message, out int length) is { } problem)
                return problem;
            ReadOnlySpan<byte> frame = message.Slice(FrameLimits.HeaderBytes, length);
            message = message[(FrameLimits.HeaderBytes + length)..];
            // Watchers of one key are sent the same page, one after the other: it is read once.
            long correlationId = 0;
            ReadOnlySpan<byte> body = _repeat is null ? [] : BodyOf(frame, out correlationId);
            if (before is not null && !body.IsEmpty && body.SequenceEqual(bodyBefore))
            {
                frames.Add(_repeat!(before, correlationId));
                continue;
            }
            if ((Parse(frame, out before) ?? Add(before!, frames)) is { } error)
                return error;
            bodyBefore = body;
        }
        return null;
    }

    private static FramingError? LengthProblem(ReadOnlySpan<byte> message, out int length)
    {
        length = 0;
        if (message.Length < FrameLimits.HeaderBytes)
            return new FramingError(ErrorCode.InvalidRequest, "A message ends inside a frame's length.");
        uint stated = BinaryPrimitives.ReadUInt32LittleEndian(message);
        if (stated > FrameLimits.FrameBytesMax)
        {
            return new FramingError(ErrorCode.RequestTooLarge,
                $"A frame states {stated} bytes; over {FrameLimits.FrameBytesMax} it has to come as fragments.");
        }

        length = (int)stated;
        return message.Length - FrameLimits.HeaderBytes < length
            ? new FramingError(ErrorCode.InvalidRequest, $"A message ends inside a frame of {length} bytes.")
            : null;
    }

    /// <summary>What follows the correlation id; nothing, unless the frame begins with one and has one more field, a watch's page.</summary>
    private static ReadOnlySpan<byte> BodyOf(ReadOnlySpan<byte> frame, out long correlationId)
    {
        const byte IdTag = ServerFrame.CorrelationIdFieldNumber << 3;
        const byte PageTag = (ServerFrame.WatchPageFieldNumber << 3) | (int)WireFormat.WireType.LengthDelimited;
        correlationId = 0;
        return frame is [IdTag, .. var afterTag] && AfterVarint(afterTag, out correlationId) is [PageTag, .. var page] body
            && AfterVarint(page, out long length) is { Length: > 0 and var rest } && rest == length
                ? body
                : [];
    }

    /// <summary>Nothing if there is no whole one of up to 63 bits.</summary>
    private static ReadOnlySpan<byte> AfterVarint(ReadOnlySpan<byte> bytes, out long value)
    {
        value = 0;
        for (int i = 0; i < Math.Min(bytes.Length, 9); i++)
        {
            value |= (long)(bytes[i] & 0x7F) << (7 * i);
            if (bytes[i] < 0x80)
                return bytes[(i + 1)..];
        }
        return [];
    }

    private FramingError? Add(T frame, ICollection<T> frames)
    {
        if (_fragmentOf(frame) is not { } piece)
        {
            frames.Add(frame);
            return null;
        }
        if (_reassembler.Add(piece, out ReadOnlyMemory<byte>? completed) is { } refused)
            return refused;
        if (completed is not { } whole)
            return null;
        if (Parse(whole.Span, out T? joined) is { } damaged)
            return damaged;
        if (_fragmentOf(joined!) is not null)
            return new FramingError(ErrorCode.InvalidRequest, "A fragment holds a fragment.");
        frames.Add(joined!);
        return null;
    }

    private FramingError? Parse(ReadOnlySpan<byte> bytes, out T? frame)
    {
        frame = UntrustedMessage.TryParse(_parser, bytes, out string? problem);
        return frame is null
            ? new FramingError(ErrorCode.InvalidRequest, $"A frame is not a {typeof(T).Name}: {problem}")
            : null;
    }
}

/// <summary>The two directions of a client's connection, and a link between silos.</summary>
public static class FrameDecoder
{
    public static FrameDecoder<LinkFrame> ForLink(ReassemblyLimits limits) =>
        new(LinkFrame.Parser, frame => frame.Fragment, limits);

    public static FrameDecoder<ClientFrame> ForSilo(ReassemblyLimits? limits = null) =>
        new(ClientFrame.Parser, frame => frame.Fragment, limits ?? ReassemblyLimits.Requests);

    /// <summary>Frames may share a <see cref="WatchPage"/>, which is only to be read.</summary>
    public static FrameDecoder<ServerFrame> ForClient(ReassemblyLimits? limits = null) =>
        new(ServerFrame.Parser, frame => frame.Fragment, limits ?? ReassemblyLimits.Answers,
            (frame, correlationId) => new ServerFrame { CorrelationId = correlationId, WatchPage = frame.WatchPage });
}
