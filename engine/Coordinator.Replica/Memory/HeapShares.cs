using Coordinator.Replica.State;
using Coordinator.Replica.State.Archive;

namespace Coordinator.Replica.Memory;

/// <summary>
/// The order in which a process rejects additions as its memory budget fills. Releases, renewals, deletes and
/// administration need no room.
/// </summary>
internal enum MemoryPriority
{
    /// <summary>New settings, locks and leases.</summary>
    Data,

    /// <summary>Sessions, watches, waits, elections, jobs, partitions, and writes that replace a value.</summary>
    Session,

    /// <summary>New client connections, and the watches on sessions.</summary>
    Connection,

    /// <summary>Clients that reconnect to keep their locks, the operator, partition records and membership.</summary>
    Essential,
}

/// <summary>Divides the heap of a process. Every limit that depends on the heap is derived here.</summary>
/// <param name="HeapBytes">The memory that the garbage collector can use.</param>
internal readonly record struct HeapShares(long HeapBytes)
{
    /// <summary>A peer that installs a snapshot holds its old state, the snapshot and the new state.</summary>
    public const int SettingsCopies = 3;

    public static readonly long FullHistoryBytes = StateSettings.Default.HistoryBytes + ConfigArchive.DefaultMaxBytes;

    /// <summary>The limit of the settings together with their history.</summary>
    public long SettingsAndHistoryBytes => HeapBytes / 5;

    /// <summary>The limit of the current keys. It leaves room for a full history, so a delete makes room.</summary>
    public long SettingsBytes => Math.Max(SettingsAndHistoryBytes - FullHistoryBytes, SettingsAndHistoryBytes / 4);

    /// <summary>The memory for requests in progress, which a burst cannot take from the state.</summary>
    public long RequestBytes => HeapBytes / 16;

    /// <summary>The memory for large responses, in each stage from building a page to sending it.</summary>
    public long ResponseBytes => HeapBytes / 32;

    /// <summary>The additional memory in each stage for responses that must not wait behind the largest ones.</summary>
    public long SmallResponseBytes => ResponseBytes / 4;

    /// <summary>The most that settings and retained records count, so that they always leave room for locks.</summary>
    public long RetainedBytes => HeapBytes / 2;

    /// <summary>The size of the retained records from which past grants and job failures are trimmed.</summary>
    public long RecordBytes => HeapBytes / 8;

    /// <summary>The total size of the large HTTP bodies that are read and executed at the same time.</summary>
    public long LargeBodyBytes => HeapBytes / 96;

    /// <summary>The size of a busy group's log after which a snapshot is due.</summary>
    public long LogBytes => HeapBytes / 48;

    /// <summary>The total size of the snapshots that are loaded at the same time.</summary>
    public long LoadingBytes => HeapBytes / 4;

    /// <summary>Returns the use of the budget up to which additions of a priority are accepted.</summary>
    public long CeilingOf(MemoryPriority priority) => HeapBytes / 100 * (priority == MemoryPriority.Essential ? 80 : 65 + (2 * (int)priority));

    /// <summary>
    /// Returns the memory that connections and watches get even if the state exceeds the budget, as it can after the
    /// heap was reduced. Callers could otherwise not connect to delete anything.
    /// </summary>
    public long GuaranteeOf(MemoryPriority priority) => HeapBytes / 100 * (int)priority;

    /// <summary>
    /// Returns the charge for the settings and retained records. Keys beyond <see cref="SettingsBytes"/> were stored
    /// with a larger heap or a configured limit, and are left out.
    /// </summary>
    public long ChargeOf(SettingsSize size) =>
        Math.Min(RetainedBytes, (SettingsCopies * (Math.Min(size.Current, SettingsBytes) + size.History)) + size.Records);
}
