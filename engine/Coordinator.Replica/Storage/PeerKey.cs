using Coordinator.Raft;

namespace Coordinator.Replica.Storage;

/// <summary>Identifies a peer within a group. It is the key of all stored data.</summary>
internal readonly record struct PeerKey(int Group, PeerId Peer)
{
    public override string ToString() => $"{Group}/{Peer}";
}
