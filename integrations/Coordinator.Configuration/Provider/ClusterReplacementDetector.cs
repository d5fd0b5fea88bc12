using Coordinator.Client;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Detects that an application has connected to a different cluster that lacks its settings. This can happen if an
/// empty cluster is started at the same address, for example with a mistyped data folder. Loading from that cluster
/// would remove the application's settings.
/// </summary>
internal static class ClusterReplacementDetector
{
    /// <summary>Counts the application's current settings that are missing from a different cluster.</summary>
    /// <param name="clusterId">
    /// The id of the cluster that the current settings came from, or empty if it is unknown.
    /// </param>
    /// <returns>
    /// The number of missing settings. It is 0 if the cluster is the same one, was restored from a backup of it, or has
    /// all the settings.
    /// </returns>
    public static int CountMissing(string clusterId, IEnumerable<ConfigEntry> known, ConfigSnapshot found)
    {
        if (clusterId.Length == 0 || found.ClusterId.Length == 0 || found.ClusterId == clusterId)
            return 0;
        Dictionary<string, ConfigEntry> there = found.Entries.ToDictionary(entry => entry.Key, StringComparer.Ordinal);
        int missing = 0;
        foreach (ConfigEntry entry in known)
        {
            if (!there.TryGetValue(entry.Key, out ConfigEntry? same))
                missing++;
            // Two unrelated clusters never issue the same revision number. A matching revision therefore means that
            // this cluster was restored from a backup of the previous one.
            else if (same.ModifyRevision == entry.ModifyRevision || (entry.CreateRevision > 0 && same.CreateRevision == entry.CreateRevision))
                return 0;
        }
        return missing;
    }
}
