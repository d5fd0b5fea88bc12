using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// The sizes up to which a process can still snapshot and reload its groups. These limits are not replicated, and do
/// not apply to loading or applying data.
/// </summary>
/// <param name="HeapBytes">The memory that the garbage collector can use.</param>
/// <param name="OverrideBytes">The configured limit of the settings, or 0 to derive it from the heap.</param>
internal sealed record MemoryLimits(long HeapBytes, long OverrideBytes, IProcessSettingsUsage Usage)
{
    /// <summary>
    /// A start holds the state and up to two serialized copies. Two parts remain for logs and the application.
    /// </summary>
    private const int HeapParts = 5;

    private const long MinLogBytes = 4 << 20;

    /// <summary>Few groups receive large writes at the same time.</summary>
    private const int MaxBusyGroups = 8;

    private static readonly long FullHistoryBytes = StateSettings.Default.HistoryBytes + ConfigArchive.DefaultMaxBytes;

    /// <summary>The limit of the current keys. It leaves room for a full history, so a delete makes room.</summary>
    public long CurrentBytes => OverrideBytes > 0 ? OverrideBytes : Math.Max(TotalBytes - FullHistoryBytes, TotalBytes / 4);

    /// <summary>The limit including the histories, which only several groups or a very small heap can reach.</summary>
    public long TotalBytes => Math.Max(HeapBytes / HeapParts, OverrideBytes > 0 ? OverrideBytes + FullHistoryBytes : 0);

    /// <summary>The size of a group's log after which large writes wait for the snapshot in progress.</summary>
    public long BacklogBytes => 3 * LogBytes;

    /// <summary>The size of a group's log after which a snapshot is due, however large the state is.</summary>
    public long LogBytes => Math.Max(MinLogBytes, HeapBytes / 48 / Math.Min(Usage.Groups, MaxBusyGroups));

    /// <summary>Adds these limits to options, and shortens the log, which is also in memory.</summary>
    public ReplicaOptions ApplyTo(ReplicaOptions options) => options with
    {
        Memory = this,
        SnapshotBytes = Math.Min(options.SnapshotBytes, LogBytes),
        TailBytes = Math.Min(options.TailBytes, LogBytes / 2),
        LongTailBytes = Math.Min(options.LongTailBytes, HeapBytes / HeapParts),
    };
}

/// <summary>The memory that settings count against <see cref="MemoryLimits"/>.</summary>
internal readonly record struct SettingsUsage(long Current, long History)
{
    /// <summary>The allowance for the objects and index entries of a key.</summary>
    public const int KeyBytes = 128;

    public static SettingsUsage Of(ConfigStore store) =>
        new(store.Bytes + ((long)store.Records.Count * KeyBytes), store.History.Bytes + store.Archive.Versions.Bytes);
}

/// <summary>The settings of all groups in a process. Replicas call this interface from different threads.</summary>
internal interface IProcessSettingsUsage
{
    int Groups { get; }

    /// <summary>Records the usage of one group, and returns the sum of all groups.</summary>
    SettingsUsage Update(int group, SettingsUsage usage);

    /// <summary>Returns the size of the current keys of one group, and of all other groups.</summary>
    (long Own, long Others) CurrentBytesOf(int group);
}
