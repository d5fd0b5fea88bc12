using Coordinator.Replica.Storage;

namespace Coordinator.Simulation.Zones;

/// <summary>A data directory that outlives its hosts. Unlike a real marker, its positions never lag.</summary>
internal sealed class ZoneMarkerFolder
{
    private readonly Dictionary<ZoneHost, long> _counts = [];

    /// <summary>The last position that a host with this directory has committed, by storage ID.</summary>
    public Dictionary<Guid, StorageMark> Committed { get; } = [];

    public void Save(ZoneHost host, long count) => _counts[host] = count;

    /// <summary>Returns the counts of the hosts that have exited, unless the marker is ahead of the row.</summary>
    public Dictionary<Guid, long> ReadExited(StorageMark stored) => stored.Covers(Committed.GetValueOrDefault(stored.StorageId))
        ? _counts.Where(saved => saved.Key.Process.IsKilled).ToDictionary(saved => saved.Key.Registration.Id, saved => saved.Value)
        : [];
}
