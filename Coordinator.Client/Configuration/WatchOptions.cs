namespace Coordinator.Client;

/// <summary>Options that control where a watch starts and what it reports.</summary>
public sealed record WatchOptions
{
    /// <summary>Gets the first revision to report, which must not have been compacted.</summary>
    /// <value>
    /// Usually the last known revision plus 1. The default is <see langword="null"/>, which reports the changes that
    /// are confirmed after the watch starts.
    /// </value>
    public long? FromRevision { get; init; }

    /// <summary>
    /// Gets a value indicating whether each change includes the previous entry. The default is <see langword="false"/>.
    /// </summary>
    public bool WithPrevious { get; init; }

    /// <summary>
    /// Gets a value indicating whether the watch periodically returns an update without changes. The default is
    /// <see langword="false"/>.
    /// </summary>
    /// <remarks>
    /// Such an update confirms that all relevant changes up to its revision have been reported, which shows the
    /// progress of a watch on keys that rarely change. The first update also signals that the watch has started.
    /// </remarks>
    public bool ReportProgress { get; init; }
}
