namespace Coordinator.Simulation.Invariants;

/// <summary>
/// The committed log entries of the group, each recorded when the first replica applied it. The invariants call this
/// the history. It is contiguous and append-only.
/// </summary>
internal sealed class CommittedLog(long baseIndex)
{
    private readonly List<CommittedEntry> _entries = [];

    public long BaseIndex { get; } = baseIndex;

    public long LastIndex => BaseIndex + _entries.Count;

    public long LastPublicIndex => Last?.Index ?? BaseIndex;

    public CommittedEntry? Last => _entries.Count > 0 ? _entries[^1] : null;

    /// <summary>
    /// Returns an entry, or <see langword="null"/> if it is not known to be committed or precedes the bootstrap
    /// snapshot.
    /// </summary>
    public CommittedEntry? Find(long index) =>
        index > BaseIndex && index <= LastIndex ? _entries[(int)(index - BaseIndex - 1)] : null;

    public void Add(CommittedEntry entry) => _entries.Add(entry);
}
