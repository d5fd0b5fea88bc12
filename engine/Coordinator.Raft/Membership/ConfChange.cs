namespace Coordinator.Raft;

/// <summary>
/// A membership change of a single peer, in Raft's original format. Its entry type is
/// <see cref="EntryType.ConfChange"/>.
/// </summary>
public sealed record ConfChange(ConfChangeType Type, PeerId Peer, ReadOnlyMemory<byte> Context = default)
{
    public ConfChangeV2 ToV2() => new() { Changes = [new ConfChangeSingle(Type, Peer)], Context = Context };

    public ReadOnlyMemory<byte> Encode() => ToV2().Encode();

    /// <summary>Decodes a change that <see cref="Encode"/> produced.</summary>
    /// <exception cref="FormatException">The data does not contain exactly one change.</exception>
    public static ConfChange Decode(ReadOnlyMemory<byte> data)
    {
        ConfChangeV2 v2 = ConfChangeV2.Decode(data);
        return v2.Changes.Count == 1 && v2.Transition == ConfChangeTransition.Auto
            ? new ConfChange(v2.Changes[0].Type, v2.Changes[0].Peer, v2.Context)
            : throw new FormatException($"Expected a single membership change, but found: {v2}.");
    }
}
