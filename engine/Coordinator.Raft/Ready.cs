namespace Coordinator.Raft;

/// <summary>The work that the caller must perform next.</summary>
/// <remarks>
/// With synchronous storage writes, persist Entries, HardState and Snapshot, send Messages, apply Snapshot and
/// CommittedEntries, and then call <see cref="RawNode.Advance"/>. With asynchronous writes, process the
/// <see cref="MessageType.StorageAppend"/> and <see cref="MessageType.StorageApply"/> messages in Messages instead.
/// </remarks>
public sealed class Ready
{
    /// <summary>The new soft state, or <see langword="null"/> if it has not changed.</summary>
    public SoftState? SoftState { get; init; }

    /// <summary>The new hard state, or an empty value if it has not changed.</summary>
    public HardState HardState { get; init; }

    public IReadOnlyList<ReadState> ReadStates { get; init; } = [];

    /// <summary>
    /// The entries to persist. Before storing them, remove all stored entries whose index is at or after the index of
    /// the first new entry.
    /// </summary>
    public EntrySlice Entries { get; init; }

    /// <summary>A snapshot that replaces the log and the state.</summary>
    public Snapshot? Snapshot { get; init; }

    public EntrySlice CommittedEntries { get; init; }

    /// <summary>
    /// The messages to send. With synchronous storage writes, send them only after the writes are durable.
    /// </summary>
    public IReadOnlyList<Message> Messages { get; init; } = [];

    /// <summary>Whether the write must be synced to disk, because it changes more than the commit index.</summary>
    public bool MustSync { get; init; }
}
