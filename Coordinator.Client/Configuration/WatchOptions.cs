namespace Coordinator.Client;

/// <summary>Options that control where a watch starts and what it reports.</summary>
public sealed record WatchOptions
{
    /// <summary>Gets the first revision to report, which must not have been compacted.</summary>
    /// <value>
    /// Usually the last known revision plus 1. The default is <see langword="null"/>, which means that the watch
    /// reports only changes that are confirmed after it starts.
    /// </value>
    public long? FromRevision { get; init; }

    /// <summary>
    /// Gets a value indicating whether each change includes the previous entry. The default is <see langword="false"/>.
    /// </summary>
    public bool WithPrevious { get; init; }

    /// <summary>
    /// Gets a value indicating whether the watch periodically returns a progress update, which contains no changes. The
    /// default is <see langword="false"/>.
    /// </summary>
    /// <remarks>
    /// A progress update confirms that all changes to the watched keys have been reported up to the update's revision.
    /// This is useful for keys that rarely change. The first update also signals that the watch has started.
    /// </remarks>
    public bool ReportProgress { get; init; }
}
