using Coordinator.Contracts;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// The part of the reference model that compacts the configuration history, either on command or when the history
/// exceeds its limits on revision count, age or size.
/// </summary>
internal sealed partial class ConfigReferenceModel
{
    private readonly Queue<(long Revision, long LogTimeUs, long Bytes)> _kept = new();
    private readonly List<(long Index, long Revision)> _erased = [];
    private long _keptBytes;

    public ArchiveLimits? Archive { get; init; }

    /// <summary>The oldest revision in the watch buffer.</summary>
    public long Compacted { get; private set; } = baseIndex;

    /// <summary>
    /// Returns whether a revision is retained after an entry, or <see langword="null"/> if that depends on what a small
    /// archive has evicted.
    /// </summary>
    public bool? IsRetained(long revision, long index) => revision >= CompactedAt(index) ? true
        : Archive is null || revision < _baseIndex || _erased.Exists(command => command.Index <= index && revision < command.Revision) ? false
        : Archive == ArchiveLimits.Ample ? true
        : null;

    private void Keep(string key, ConfigEntry? before)
    {
        long bytes = key.Length + (before is null ? 0 : before.Value.Length + before.ContentType.Length);
        _kept.Enqueue((Revision, _logTimeUs, bytes));
        _keptBytes += bytes;
    }

    private void CompactByLimits()
    {
        Compact(_revisions[Math.Max(0, _revisions.Count - 1 - settings.HistoryRevisions)]);
        while (_kept.TryPeek(out (long Revision, long LogTimeUs, long Bytes) oldest)
            && (_logTimeUs - oldest.LogTimeUs > settings.HistoryAgeUs || _keptBytes > settings.HistoryBytes))
        {
            Compact(oldest.Revision);
        }
    }

    private void Compact(long revision)
    {
        Compacted = Math.Max(Compacted, revision);
        while (_kept.TryPeek(out (long Revision, long LogTimeUs, long Bytes) oldest) && oldest.Revision <= Compacted)
            _keptBytes -= _kept.Dequeue().Bytes;
    }
}
