using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains;

/// <summary>Tracks peers that were fenced off or failed to run on this silo.</summary>
/// <remarks>
/// Invariant: such a peer is not reactivated here until its tombstone expires. Otherwise, two silos that both activate
/// the peer would fence each other off forever (rule 27).
/// </remarks>
internal sealed class PeerTombstones(TimeProvider time)
{
    private static readonly TimeSpan First = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Longest = TimeSpan.FromMinutes(10);

    private readonly ConcurrentDictionary<PeerKey, Tombstone> _tombstones = [];

    /// <summary>Sets a tombstone for the peer, with exponential backoff.</summary>
    /// <param name="ran">
    /// How long the peer ran on this silo. If it ran longer than its last tombstone lasted, the backoff is reset.
    /// </param>
    /// <returns>The duration of the tombstone.</returns>
    public TimeSpan Lay(PeerKey key, TimeSpan ran)
    {
        TimeSpan stands = First;
        if (_tombstones.TryGetValue(key, out Tombstone? last) && ran <= last.Stands)
            stands = ExponentialBackoff.GetDelay(last.Stands, Longest, doublings: 1);
        _tombstones[key] = new Tombstone(time.GetTimestamp(), stands);
        return stands;
    }

    /// <summary>
    /// Returns the remaining duration of the peer's tombstone, which is zero or negative if there is none.
    /// </summary>
    public TimeSpan LeftOf(PeerKey key) => _tombstones.TryGetValue(key, out Tombstone? tombstone)
        ? tombstone.Stands - time.GetElapsedTime(tombstone.LaidAt)
        : TimeSpan.Zero;

    /// <summary>Returns the peers whose tombstones have not expired.</summary>
    public IEnumerable<PeerKey> Standing() => _tombstones.Keys.Where(key => LeftOf(key) > TimeSpan.Zero);

    private sealed record Tombstone(long LaidAt, TimeSpan Stands);
}
