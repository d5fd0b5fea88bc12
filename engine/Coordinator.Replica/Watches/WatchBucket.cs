using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>The parked watches of one thing, and whether it has changed since they were last looked at.</summary>
internal sealed class WatchBucket
{
    public LinkedList<WatchTicket> Tickets { get; } = new();

    public bool IsChanged { get; set; }

    /// <summary>Of configuration: all changes since then, oldest first; null: there were none.</summary>
    public List<ConfigChange>? Changes { get; set; }
}
