using System.ComponentModel;
using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// A request for the next page of a watch. It is completed once through <see cref="ReplicaEffects.WatchesAnswered"/>,
/// unless it is abandoned first.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public class WatchTicket(Watch watch) : ReadTicket
{
    /// <summary>The watch request, which must not be modified while the ticket is open.</summary>
    public Watch Watch { get; } = watch;

    /// <summary>The submission sequence number, or 0 if the ticket has not been submitted.</summary>
    internal long Number { get; set; }

    /// <summary>Whether the ticket is waiting for a read round or is parked.</summary>
    internal bool IsOpen { get; set; }

    /// <summary>Whether the ticket was completed or abandoned.</summary>
    internal bool IsSettled { get; set; }

    /// <summary>
    /// For a configuration watch, the revision below which all events were reported or were not requested.
    /// </summary>
    internal long NextRevision { get; set; } = watch.Config?.FromRevision ?? 0;

    /// <summary>
    /// For a configuration watch, the changes that were collected while it waited, or <see langword="null"/> to read
    /// them from the history.
    /// </summary>
    internal IReadOnlyList<ConfigChange>? Changes { get; set; }

    /// <summary>The bucket of a parked ticket, or <see langword="null"/> if the ticket is not parked.</summary>
    internal WatchBucket? Bucket { get; set; }

    internal LinkedListNode<WatchTicket>? InBucket { get; set; }

    internal LinkedListNode<WatchTicket>? InParked { get; set; }
}
