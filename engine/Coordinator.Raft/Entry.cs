namespace Coordinator.Raft;

public enum EntryType : byte
{
    Normal = 0,

    /// <summary>A membership change of a single peer, in Raft's original format.</summary>
    ConfChange = 1,

    /// <summary>Any number of membership changes, applied directly or through a joint configuration.</summary>
    ConfChangeV2 = 2,
}

/// <summary>
/// A log entry. The entry and its data are immutable, because the log, messages and writes share the same bytes.
/// </summary>
/// <param name="Stamp">
/// An application timestamp that the proposer sets, or 0 for none. Raft replicates it with the payload but never reads
/// it.
/// </param>
public readonly record struct Entry(
    Term Term,
    long Index,
    EntryType Type,
    ReadOnlyMemory<byte> Data,
    long Stamp = 0);
