using Coordinator.Grains;
using Coordinator.Replica;

namespace Coordinator.Peers;

/// <summary>The size of a group's settings, and the limit that they will reach first.</summary>
internal readonly record struct ConfigurationUsage(long Bytes, long Limit)
{
    public long Percent => 100 * Bytes / Math.Max(1, Limit);

    public static ConfigurationUsage Of(PeerLoop leader)
    {
        long bytes = leader.Status.ConfigurationBytes, limit = ReplicaOptions.ConfigurationLimit;
        return leader.Memory is { } memory && memory.Usage.CurrentBytesOf(leader.Key.Group) is var (own, others)
            && memory.CurrentBytes - others - own < limit - bytes
                ? new(own, Math.Max(0, memory.CurrentBytes - others))
                : new(bytes, limit);
    }
}
