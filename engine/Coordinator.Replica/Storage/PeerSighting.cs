using System.ComponentModel;
using Coordinator.Raft;

namespace Coordinator.Replica.Storage;

/// <summary>The latest storage position (epoch and write sequence number) that another peer has reported.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct PeerSighting(PeerId Peer, StorageMark Mark);
