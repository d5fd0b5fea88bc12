using Coordinator.Raft;

namespace Coordinator.Replica.Storage;

/// <summary>The latest storage position (epoch and write sequence number) that another peer has reported.</summary>
internal readonly record struct PeerSighting(PeerId Peer, StorageMark Mark);
