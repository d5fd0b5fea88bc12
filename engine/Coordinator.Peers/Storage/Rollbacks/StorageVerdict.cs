namespace Coordinator.Peers.Storage;

/// <summary>What a host does with the database that it found, and the change that caused this decision.</summary>
internal readonly record struct StorageVerdict(StorageAction Action, StorageChange Cause = StorageChange.None);

internal enum StorageAction
{
    /// <summary>Use the database as it is.</summary>
    Continue,

    /// <summary>Do not start.</summary>
    Refuse,
}

internal enum StorageChange
{
    None,
    Emptied,
    OtherCluster,
}
