using Coordinator.Client;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Decides whether an application can take its settings from the cluster that currently responds. A different cluster
/// may be at the same address, such as an empty one started with a mistyped data folder, and using it would drop
/// settings.
/// </summary>
internal static class AnotherCluster
{
    /// <summary>Counts the known settings that a different cluster lacks.</summary>
    /// <param name="clusterId">The cluster that the known settings came from, or empty if it is unknown.</param>
    /// <returns>
    /// The count, which is 0 if the cluster is the same, was restored from it or has all the settings.
    /// </returns>
    public static int Lacks(string clusterId, IEnumerable<ConfigEntry> known, ConfigSnapshot found)
    {
        if (clusterId.Length == 0 || found.ClusterId.Length == 0 || found.ClusterId == clusterId)
            return 0;
        Dictionary<string, ConfigEntry> there = found.Entries.ToDictionary(entry => entry.Key, StringComparer.Ordinal);
        int missing = 0;
        foreach (ConfigEntry entry in known)
        {
            if (!there.TryGetValue(entry.Key, out ConfigEntry? same))
                missing++;
            // Two clusters never issue the same revision, so this key came from a backup of the known cluster.
            else if (same.ModifyRevision == entry.ModifyRevision || (entry.CreateRevision > 0 && same.CreateRevision == entry.CreateRevision))
                return 0;
        }
        return missing;
    }
}
