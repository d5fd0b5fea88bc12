namespace Coordinator.Peers.Storage;

/// <summary>
/// Decides for every host whether a database is the one that the host left (safety rules 1 and 4). The detectors only
/// report evidence.
/// </summary>
/// <remarks>Invariants: the decisions are pure, and a missing marker never causes a refusal or a quarantine.</remarks>
internal static class StorageVerdictPolicy
{
    /// <summary>Decides whether a host is allowed to run the cluster that it found, or to create one.</summary>
    public static StorageVerdict Decide(ClusterEvidence evidence) => evidence switch
    {
        { AcceptsAnyCluster: true } or { IsRestore: true, HasOnlyForeignMarkers: false } => new(StorageAction.Continue),
        { Found: null } and ({ Known: not null } or { HasWrites: true }) => new(StorageAction.Refuse, StorageChange.Emptied),
        { Known: not null } or { HasOnlyForeignMarkers: true } when evidence.Known != evidence.Found => new(StorageAction.Refuse, StorageChange.OtherCluster),
        _ => new(StorageAction.Continue),
    };
}
