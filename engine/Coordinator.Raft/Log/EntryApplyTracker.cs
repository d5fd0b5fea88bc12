namespace Coordinator.Raft.Log;

/// <summary>
/// Tracks which committed entries have been handed to the application and which have been applied. Also tracks the
/// total size of the entries that are still being applied.
/// </summary>
/// <remarks>
/// <see cref="Applied"/> never exceeds <see cref="Applying"/>. No entries are handed out while <see cref="Paused"/> is
/// <see langword="true"/>.
/// </remarks>
internal sealed class EntryApplyTracker(long applied, long maxBytes)
{
    private long _bytes;

    /// <summary>The last index that the application has applied.</summary>
    public long Applied { get; private set; } = applied;

    /// <summary>The last index that was handed to the application.</summary>
    public long Applying { get; private set; } = applied;

    public bool Paused { get; private set; }

    /// <summary>
    /// The number of bytes of committed entries that can still be passed to the application before the size limit is
    /// reached.
    /// </summary>
    public long Room => maxBytes - _bytes;

    /// <summary>Records that <paramref name="entries"/> were passed to the application to be applied.</summary>
    /// <param name="appliable">The last index that could have been passed if there were no size limit.</param>
    public void Started(EntrySlice entries, long appliable)
    {
        Applying = entries.Last.Index;
        _bytes += EntrySizeCalculator.Encoded(entries.Span);
        Paused = _bytes >= maxBytes || Applying < appliable;
    }

    public void Finished(long index, long bytes)
    {
        Applied = index;
        Applying = Math.Max(Applying, index);
        _bytes = Math.Max(0, _bytes - bytes);
        Paused = _bytes >= maxBytes;
    }
}
