using Coordinator.Grains.Storage;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains;

/// <summary>A peer whose storage a new activation has taken over; its <see cref="PeerLoop"/> starts from this.</summary>
/// <param name="Loaded">What is stored, as read by an activation that has committed (rule 2).</param>
/// <param name="Evidence">What the storage is compared with before the peer takes part. Read before the activation.</param>
/// <param name="Witness">Where later evidence is written; null: nowhere.</param>
internal sealed record ActivatedPeer(LoadedPeer Loaded, StorageEvidence Evidence, IWitness? Witness);
