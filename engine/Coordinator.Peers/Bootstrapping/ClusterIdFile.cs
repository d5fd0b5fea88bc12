using Coordinator.Grains;

namespace Coordinator.Peers;

/// <summary>
/// Records the ID of the cluster that last ran on this machine, in a file next to the durability markers.
/// </summary>
/// <remarks>
/// Another machine might bootstrap a new cluster in the same database after the database was emptied. Invariant: a
/// machine that has this file never mistakes that new cluster for the old one.
/// </remarks>
internal static class ClusterIdFile
{
    private const string FileName = "cluster.id";

    /// <summary>
    /// Returns the reason why the cluster in the database must not run on this machine. Returns <see langword="null"/>
    /// if its ID matches the recorded cluster ID, if no ID is recorded, or if the operator has overridden the check.
    /// </summary>
    /// <param name="isRestored">Whether an operator restored the cluster from snapshot files.</param>
    public static string? Problem(WitnessOptions marker, Guid stored, bool isRestored) =>
        !marker.AcceptsAnyCluster && !isRestored && marker.Folder is { } folder && Read(folder) is { } known && known != stored
            ? $"The database contains cluster {stored}, but {folder} shows that it previously contained cluster {known}. "
                + PreviousStorageDetector.RecoveryAdvice
            : null;

    public static void Remember(WitnessOptions marker, Guid clusterId)
    {
        if (marker.Folder is not { } folder || Read(folder) == clusterId)
            return;
        Directory.CreateDirectory(folder);
        string next = Path.Combine(folder, $"{FileName}.{Guid.NewGuid():N}");
        File.WriteAllText(next, clusterId.ToString());
        File.Move(next, Path.Combine(folder, FileName), overwrite: true);
    }

    /// <summary>Returns the recorded cluster ID, or <see langword="null"/> if the file is missing or invalid.</summary>
    public static Guid? Read(string folder)
    {
        string file = Path.Combine(folder, FileName);
        return File.Exists(file) && Guid.TryParse(File.ReadAllText(file), out Guid known) ? known : null;
    }
}
