using Coordinator.Grains;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;

namespace Coordinator.Peers;

/// <summary>
/// Checks the durability markers, which are stored outside the database, for evidence that this silo has stored peers
/// before.
/// </summary>
/// <remarks>
/// Invariant: a new cluster is never bootstrapped automatically in a database that was emptied or replaced. The old
/// data may still exist, and the lock holders of the old cluster may still be running.
/// </remarks>
internal static class PreviousStorageDetector
{
    public const string RecoveryAdvice =
        "Correct the connection string, or restore the previous database. To use this database anyway, start once with Coordinator:TrustStorage = true.";

    /// <summary>
    /// Returns the reason why a new cluster must not be bootstrapped here, or <see langword="null"/> if there is none
    /// or the operator has overridden the check.
    /// </summary>
    public static string? BootstrapProblem(WitnessOptions marker, bool restores) => !restores && Find(marker).Count > 0
        ? $"The database is empty, but the durability markers in {marker.Folder} show that this server's peers were stored before. "
            + $"The database was emptied or is the wrong one. {RecoveryAdvice} To restore a backup, use --restore."
        : null;

    /// <summary>
    /// Performs the same check as <see cref="BootstrapProblem"/> for a host in which each peer has its own database.
    /// In that host, the durability markers are rows in all configured databases.
    /// </summary>
    public static async Task<string?> FindBootstrapProblemAsync(WitnessOptions marker, bool restores, CancellationToken cancellationToken) =>
        !restores && !marker.TrustStorage && (marker.Memory is { IsEmpty: false } || (marker.HasVotesOrAcksAsync is { } know && await know(cancellationToken)))
            ? $"The databases are empty, but the durability markers show that peers were stored before. "
                + $"The databases were emptied or are the wrong ones. {RecoveryAdvice} To restore a backup, use --restore."
            : null;

    /// <summary>
    /// Returns the reason why an embedded host must not run the cluster that it found in the database. Returns
    /// <see langword="null"/> if the host has run that cluster before or has no durability markers.
    /// </summary>
    public static string? ProblemOf(StoredCluster stored, WitnessOptions marker)
    {
        IReadOnlyList<Guid> earlier = Find(marker);
        return earlier.Count == 0 || stored.Peers.Any(peer => File.Exists(DurabilityMarkerFile.PathOf(marker.Folder!, peer.StorageId)))
            ? null
            : $"The database contains cluster {stored.ClusterId}, but the durability markers in {marker.Folder} belong to a different cluster. "
                + $"{RecoveryAdvice}";
    }

    /// <summary>Returns the storage IDs of the peers that have voted or acknowledged an entry.</summary>
    private static IReadOnlyList<Guid> Find(WitnessOptions marker) =>
        marker.AcceptsAnyCluster || marker.Folder is null || !Directory.Exists(marker.Folder)
            ? []
            : [.. Directory.EnumerateFiles(marker.Folder)
                .Select(file => Guid.TryParseExact(Path.GetFileName(file), "D", out Guid storage) ? storage : (Guid?)null)
                .OfType<Guid>().Where(storage => HasVotedOrAcked(marker.Folder, storage))];

    private static bool HasVotedOrAcked(string folder, Guid storage)
    {
        try
        {
            // Ignore a durability marker that records no write. Such a marker was left by an interrupted bootstrap,
            // before its peer communicated with any other peer.
            return new DurabilityMarkerFile(folder, storage).Read() is { } known && (known.Mark.WriteSeq > 0 || known.Verdict is not null);
        }
        catch (CorruptRowException)
        {
            return true;
        }
    }
}
