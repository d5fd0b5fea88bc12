using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// Records how far each other peer's storage has advanced, as reported in that peer's messages. The record is persisted
/// with this peer's own state.
/// </summary>
/// <remarks>A mark only increases, even if an activation on older storage reports a lower value.</remarks>
internal sealed class Sightings
{
    private const int PeersMax = 64;

    private readonly SortedDictionary<PeerId, StorageMark> _marks = [];

    /// <summary>
    /// The time of the oldest change that is not yet persisted, or <see langword="null"/> if all changes are persisted.
    /// </summary>
    public long? UnstoredSinceUs { get; private set; }

    public StorageMark Of(PeerId peer, Guid storageId) =>
        _marks.TryGetValue(peer, out StorageMark mark) && mark.StorageId == storageId ? mark : new StorageMark(storageId, 0, 0);

    public void Load(IReadOnlyList<PeerSighting> stored)
    {
        foreach (PeerSighting sighting in stored)
            Saw(sighting.Peer, sighting.Mark, 0);
        UnstoredSinceUs = null;
    }

    public void Saw(PeerId peer, StorageMark told, long nowUs)
    {
        StorageMark known = Of(peer, told.StorageId);
        var mark = new StorageMark(told.StorageId, Math.Max(known.Epoch, told.Epoch), Math.Max(known.WriteSeq, told.WriteSeq));
        if (mark == known || (_marks.Count >= PeersMax && !_marks.ContainsKey(peer)))
            return;
        _marks[peer] = mark;
        UnstoredSinceUs ??= nowUs;
    }

    /// <summary>
    /// Removes the peers that have left the group. They make no further promises, and their IDs are never reused.
    /// </summary>
    public void Keep(GroupMembership membership)
    {
        foreach (PeerId peer in _marks.Keys.Where(peer => peer < membership.NextPeerId && membership.Find(peer) is null).ToArray())
            _marks.Remove(peer);
    }

    /// <summary>
    /// Returns the marks to persist with the next write, or <see langword="null"/> if nothing has changed.
    /// </summary>
    public IReadOnlyList<PeerSighting>? TakeUnstored()
    {
        if (UnstoredSinceUs is null)
            return null;
        UnstoredSinceUs = null;
        return [.. _marks.Select(mark => new PeerSighting(mark.Key, mark.Value))];
    }

    /// <summary>Marks the record as unpersisted again after a write with an unknown outcome.</summary>
    public void StoreAgain(long nowUs)
    {
        if (_marks.Count > 0)
            UnstoredSinceUs ??= nowUs;
    }
}
