using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// Peers that were fenced off in this silo, or could not run here. Invariant: none is activated here again before its
/// tombstone expires. Otherwise two silos that both take a peer for theirs would fence each other off for ever, and the
/// peer would never serve (rule 27).
/// </summary>
internal sealed class PeerTombstones(TimeProvider time)
{
    private static readonly TimeSpan First = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Longest = TimeSpan.FromMinutes(10);

    private readonly ConcurrentDictionary<PeerKey, Tombstone> _tombstones = [];

    /// <param name="ran">
    /// How long the peer has run here. If longer than its last tombstone lasted, the next one is short again.
    /// </param>
    /// <returns>How long the tombstone lasts.</returns>
    public TimeSpan Lay(PeerKey key, TimeSpan ran)
    {
        TimeSpan stands = First;
        if (_tombstones.TryGetValue(key, out Tombstone? last) && ran <= last.Stands)
            stands = ExponentialBackoff.GetDelay(last.Stands, Longest, doublings: 1);
        _tombstones[key] = new Tombstone(time.GetTimestamp(), stands);
        return stands;
    }

    /// <summary>How long the tombstone still lasts; zero or less: there is none.</summary>
    public TimeSpan LeftOf(PeerKey key) => _tombstones.TryGetValue(key, out Tombstone? tombstone)
        ? tombstone.Stands - time.GetElapsedTime(tombstone.LaidAt)
        : TimeSpan.Zero;

    /// <summary>The peers that are not activated here now.</summary>
    public IEnumerable<PeerKey> Standing() => _tombstones.Keys.Where(key => LeftOf(key) > TimeSpan.Zero);

    private sealed record Tombstone(long LaidAt, TimeSpan Stands);
}
