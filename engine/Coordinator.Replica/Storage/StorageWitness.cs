using System.ComponentModel;

namespace Coordinator.Replica.Storage;

/// <summary>
/// The durability marker, which records a peer's storage progress outside its database. It is a file on the silo, or in
/// the Orleans host, a row in the grain directory's database.
/// </summary>
/// <remarks>The marker is durable before the activation that it names sends any promise.</remarks>
/// <param name="Moment">The database position when that activation started.</param>
/// <param name="Verdict">A description of a detected rollback, or <see langword="null"/> if none was detected.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StorageWitness(StorageMark Mark, DatabaseMoment Moment, string? Verdict = null)
{
    /// <summary>The name of the durability marker in a verdict.</summary>
    public const string Title = "the durability marker";

    /// <summary>
    /// Returns the verdict for storage that is behind the progress that the durability marker recorded.
    /// </summary>
    public static string Against(StorageMark stored, StorageMark seen) =>
        $"The database was rolled back: it has activation {stored.Epoch} and write {stored.WriteSeq} of this peer, but {Title} records activation {seen.Epoch} and write {seen.WriteSeq}.";
}

/// <summary>The data with which an activation verifies its storage.</summary>
/// <param name="File">
/// The durability marker as it was read before the activation, or <see langword="null"/> if there is none.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StorageEvidence(StorageWitness? File)
{
    /// <summary>Whether an operator has declared the database trustworthy, in which case nothing is compared.</summary>
    public bool IsTrusted { get; init; }

    /// <summary>
    /// Whether the other peers use the same database. They are then not queried, because their records would have been
    /// rolled back too.
    /// </summary>
    public bool IsShared { get; init; }

    public bool AsksOthers => !IsTrusted && !IsShared;

    /// <summary>
    /// Returns a description of the rollback that the durability marker reveals, or <see langword="null"/> if there is
    /// none.
    /// </summary>
    /// <remarks>
    /// The marker's epoch is durable before that activation participates, so a row from before it is always detected.
    /// The marker's write_seq can lag.
    /// </remarks>
    public string? VerdictOn(LoadedPeer loaded)
    {
        ArgumentNullException.ThrowIfNull(loaded);
        if (File is not { } file || file.Mark.StorageId != loaded.StorageId || IsTrusted)
            return null;
        if (file.Verdict is not null)
            return file.Verdict;
        return file.Mark.Epoch >= loaded.Epoch || file.Mark.WriteSeq > loaded.WriteSeq
            ? StorageWitness.Against(new StorageMark(loaded.StorageId, loaded.Epoch - 1, loaded.WriteSeq), file.Mark)
            : null;
    }
}
