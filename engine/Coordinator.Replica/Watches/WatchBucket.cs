using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// The waiting watches on one target, such as a key, prefix, election or session, and whether that target has changed
/// since they were last served.
/// </summary>
internal sealed class WatchBucket
{
    public LinkedList<WatchTicket> Tickets { get; } = new();

    public bool IsChanged { get; set; }

    /// <summary>
    /// For a configuration watch, the changes since the watches were last served, oldest first, or
    /// <see langword="null"/> if there are none.
    /// </summary>
    public List<ConfigChange>? Changes { get; set; }
}
