using Coordinator.Client.Machine;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Clients;

/// <summary>
/// A library stream and its consumer, which takes the items one at a time at its own pace and in delivery order.
/// </summary>
internal abstract class LibraryWatch(SimulatedClient client, StreamOperation stream, Prng random)
{
    private readonly Queue<StreamItem> _arrived = new();
    private readonly long _paceUs = random.Chance(0.5) ? 1 : random.Skewed(1_000, 1_500_000);

    public SimulatedClient Client { get; } = client;

    public StreamOperation Stream { get; } = stream;

    /// <summary>Whether the consumer now takes items without delay.</summary>
    public bool IsQuick { get; set; }

    public bool IsOver { get; set; }

    /// <summary>The delay before the consumer takes the next item.</summary>
    public long PauseUs => IsQuick ? 1 : random.Between(1, 2 * _paceUs);

    /// <summary>Queues an item.</summary>
    /// <returns>Whether the consumer must be woken.</returns>
    public bool Arrived(StreamItem item)
    {
        _arrived.Enqueue(item);
        return _arrived.Count == 1;
    }

    public StreamItem First => _arrived.Peek();

    /// <summary>Removes the first item.</summary>
    /// <returns>Whether more items are queued.</returns>
    public bool Taken()
    {
        _arrived.Dequeue();
        return _arrived.Count > 0;
    }

    /// <summary>Whether the queue is full, in which case a bounded channel would drop the newest item.</summary>
    public bool IsFull => _arrived.Count >= 4;
}
