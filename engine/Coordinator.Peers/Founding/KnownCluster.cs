namespace Coordinator.Grains;

/// <summary>
/// The cluster that silos of this machine ran last, in a file beside those that remember the peers' storage. Invariant: a database that was
/// emptied, and in which another machine has founded a new cluster since, is taken for the old one by nobody who remembers that.
/// </summary>
internal static class KnownCluster
{
    private const string FileName = "cluster.id";

    /// <summary>Why the cluster in the database isn't run here; null: it is the same, nothing is known, or an operator wants it.</summary>
    /// <param name="isRestored">It was made of snapshot files, which somebody has chosen.</param>
    public static string? Problem(WitnessOptions witness, Guid stored, bool isRestored) =>
        !witness.TrustStorage && !isRestored && witness.Folder is { } folder && Read(folder) is { } known && known != stored
            ? $"The database holds cluster {stored}, and {folder} knows that cluster {known} was there before. {EarlierStorage.WayOut}"
            : null;

    public static void Remember(WitnessOptions witness, Guid clusterId)
    {
        if (witness.Folder is not { } folder || Read(folder) == clusterId)
            return;
        Directory.CreateDirectory(folder);
        string next = Path.Combine(folder, $"{FileName}.{Environment.ProcessId}");
        File.WriteAllText(next, clusterId.ToString());
        File.Move(next, Path.Combine(folder, FileName), overwrite: true);
    }

    /// <summary>Null: nothing is known, or the file is no good.</summary>
    private static Guid? Read(string folder)
    {
        string file = Path.Combine(folder, FileName);
        return File.Exists(file) && Guid.TryParse(File.ReadAllText(file), out Guid known) ? known : null;
    }
}
