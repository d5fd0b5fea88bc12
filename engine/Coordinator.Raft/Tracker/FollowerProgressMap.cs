using System.Diagnostics.CodeAnalysis;

namespace Coordinator.Raft.Tracker;

/// <summary>
/// The progress of each tracked peer, ordered by ID so that messages are sent in a deterministic order.
/// </summary>
internal sealed class FollowerProgressMap
{
    private readonly SortedList<PeerId, FollowerProgress> _peers = [];

    public int Count => _peers.Count;

    public PeerId IdAt(int position) => _peers.GetKeyAtIndex(position);

    public FollowerProgress At(int position) => _peers.GetValueAtIndex(position);

    public FollowerProgress? Find(PeerId id) => _peers.GetValueOrDefault(id);

    public bool TryFind(PeerId id, [NotNullWhen(true)] out FollowerProgress? progress) =>
        _peers.TryGetValue(id, out progress);

    public bool Contains(PeerId id) => _peers.ContainsKey(id);

    public void Set(PeerId id, FollowerProgress progress) => _peers[id] = progress;

    public void Remove(PeerId id) => _peers.Remove(id);

    /// <summary>Creates a copy in which the peers' roles can be changed.</summary>
    public FollowerProgressMap Clone()
    {
        FollowerProgressMap copy = new();
        foreach ((PeerId id, FollowerProgress progress) in _peers)
        {
            copy._peers.Add(id, progress.Clone());
        }

        return copy;
    }
}
