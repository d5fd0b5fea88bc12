using System.ComponentModel;
using Coordinator.Raft;

namespace Coordinator.Replica.Storage;

/// <summary>The progress of another peer's storage, as that peer reported it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct PeerSighting(PeerId Peer, StorageMark Mark);
