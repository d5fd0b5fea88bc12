using Coordinator.Grains.Storage;

namespace Coordinator.Grains;

/// <summary>
/// What the files beside a silo know of the storage that peers had here. Invariant: a database that was emptied, or another one
/// in its place, becomes no new cluster by itself: what was stored may still be there, and holders of its locks at work.
/// </summary>
internal static class EarlierStorage
{
    public const string WayOut =
        "Correct the connection string, or bring the old database back. If this one is meant, start once with Coordinator:TrustStorage = true.";

    /// <summary>Why no new cluster is founded here; null: nothing speaks against it, or the operator wants it.</summary>
    public static string? ProblemOfFounding(WitnessOptions witness, bool restores) => !restores && Find(witness).Count > 0
        ? $"The database is empty, and {witness.Folder} knows that this silo's peers were stored before: the database was emptied, or is not the "
            + $"one that they were stored in. {WayOut} A backup is restored with --restore."
        : null;

    /// <summary>The same where the witnesses are rows beside the grain directory, and each peer has a database.</summary>
    public static async Task<string?> ProblemOfFoundingAsync(WitnessOptions witness, bool restores, CancellationToken cancellationToken) =>
        !restores && !witness.TrustStorage && witness.KnowPromisesAsync is { } know && await know(cancellationToken)
            ? "The databases are empty, and the one of the grain directory knows that peers were stored before: they were emptied, or are not "
                + $"those that the peers were stored in. {WayOut} A backup is restored with --restore."
            : null;

    /// <summary>Why an embedded host doesn't run a cluster that it finds; null: it has run it before, or nothing is known.</summary>
    public static string? ProblemOf(StoredCluster stored, WitnessOptions witness)
    {
        IReadOnlyList<Guid> earlier = Find(witness);
        return earlier.Count == 0 || stored.Peers.Any(peer => File.Exists(WitnessFile.PathOf(witness.Folder!, peer.StorageId)))
            ? null
            : $"The database holds cluster {stored.ClusterId}, and {witness.Folder} knows only peers of another one. {WayOut}";
    }

    /// <summary>The storage of peers that have voted or acknowledged something.</summary>
    private static IReadOnlyList<Guid> Find(WitnessOptions witness) =>
        witness.TrustStorage || witness.Folder is null || !Directory.Exists(witness.Folder)
            ? []
            : [.. Directory.EnumerateFiles(witness.Folder)
                .Select(file => Guid.TryParseExact(Path.GetFileName(file), "D", out Guid storage) ? storage : (Guid?)null)
                .OfType<Guid>().Where(storage => HasPromised(witness.Folder, storage))];

    private static bool HasPromised(string folder, Guid storage)
    {
        try
        {
            // One that has not is of a founding that was cut short, of which nobody else has heard.
            return new WitnessFile(folder, storage).Read() is { } known && (known.Mark.WriteSeq > 0 || known.Verdict is not null);
        }
        catch (CorruptRowException)
        {
            return true;
        }
    }
}
