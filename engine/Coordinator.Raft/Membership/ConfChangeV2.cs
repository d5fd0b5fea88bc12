using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;

namespace Coordinator.Raft;

/// <summary>
/// A set of membership changes that take effect together. Its entry type is <see cref="EntryType.ConfChangeV2"/>.
/// </summary>
/// <remarks>
/// An empty set of changes makes the group leave its joint configuration. The empty set is encoded as zero bytes, so no
/// size limit can reject it.
/// </remarks>
public sealed record ConfChangeV2
{
    private const byte Format = 1;
    private const int HeaderBytes = 4;
    private const int ChangeBytes = 9;

    public ConfChangeTransition Transition { get; init; }

    public IReadOnlyList<ConfChangeSingle> Changes { get; init; } = [];

    /// <summary>Application data that Raft replicates but does not read.</summary>
    public ReadOnlyMemory<byte> Context { get; init; }

    /// <summary>Whether this change leaves a joint configuration.</summary>
    public bool LeavesJoint => Transition == ConfChangeTransition.Auto && Changes.Count == 0;

    /// <summary>Whether this change enters a joint configuration.</summary>
    public bool EntersJoint => Transition != ConfChangeTransition.Auto || Changes.Count > 1;

    /// <summary>Whether the leader automatically leaves the joint configuration.</summary>
    public bool AutoLeaves => EntersJoint && Transition != ConfChangeTransition.JointExplicit;

    /// <summary>Serializes the change.</summary>
    /// <remarks>
    /// The layout is the format version (1 byte), the transition (1 byte), the number of changes (2 bytes), the changes
    /// and the context. Each change consists of its type (1 byte) and its peer ID (8 bytes). Numbers are little-endian.
    /// </remarks>
    public ReadOnlyMemory<byte> Encode()
    {
        if (LeavesJoint && Context.IsEmpty)
        {
            return default;
        }

        byte[] bytes = new byte[HeaderBytes + (Changes.Count * ChangeBytes) + Context.Length];
        bytes[0] = Format;
        bytes[1] = (byte)Transition;
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(2), checked((ushort)Changes.Count));
        int at = HeaderBytes;
        foreach (ConfChangeSingle change in Changes)
        {
            bytes[at] = (byte)change.Type;
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(at + 1), change.Peer.Value);
            at += ChangeBytes;
        }

        Context.Span.CopyTo(bytes.AsSpan(at));
        return bytes;
    }

    /// <summary>Decodes a change that <see cref="Encode"/> produced.</summary>
    /// <exception cref="FormatException">The data is not a valid encoded change.</exception>
    public static ConfChangeV2 Decode(ReadOnlyMemory<byte> data) =>
        TryDecode(data, out ConfChangeV2? change)
            ? change
            : throw new FormatException($"The {data.Length} bytes are not a membership change in format {Format}.");

    /// <summary>
    /// Decodes a change that <see cref="Encode"/> produced. Returns <see langword="false"/> if the data is invalid.
    /// </summary>
    public static bool TryDecode(ReadOnlyMemory<byte> data, [NotNullWhen(true)] out ConfChangeV2? change)
    {
        change = data.IsEmpty ? new ConfChangeV2() : null;
        ReadOnlySpan<byte> bytes = data.Span;
        if (bytes.Length < HeaderBytes || bytes[0] != Format || bytes[1] > (byte)ConfChangeTransition.JointExplicit)
        {
            return change is not null;
        }

        int count = BinaryPrimitives.ReadUInt16LittleEndian(bytes[2..]);
        int contextAt = HeaderBytes + (count * ChangeBytes);
        if (bytes.Length < contextAt || !TryDecodeChanges(bytes[HeaderBytes..contextAt], out var changes))
        {
            return false;
        }

        change = new ConfChangeV2
        {
            Transition = (ConfChangeTransition)bytes[1],
            Changes = changes,
            Context = data[contextAt..],
        };
        return true;
    }

    public override string ToString() => $"{Transition} [{string.Join(' ', Changes)}]";

    private static bool TryDecodeChanges(ReadOnlySpan<byte> bytes, out ConfChangeSingle[] changes)
    {
        changes = new ConfChangeSingle[bytes.Length / ChangeBytes];
        for (int i = 0; i < changes.Length; i++)
        {
            ReadOnlySpan<byte> one = bytes.Slice(i * ChangeBytes, ChangeBytes);
            if (one[0] > (byte)ConfChangeType.AddLearnerNode)
            {
                return false;
            }

            PeerId peer = new(BinaryPrimitives.ReadInt64LittleEndian(one[1..]));
            changes[i] = new ConfChangeSingle((ConfChangeType)one[0], peer);
        }

        return true;
    }
}
