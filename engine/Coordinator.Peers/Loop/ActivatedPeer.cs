using Coordinator.Grains;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Storage;

namespace Coordinator.Peers;

/// <summary>
/// A peer whose storage a new activation has taken over. It is the starting point of a <see cref="PeerLoop"/>.
/// </summary>
/// <param name="Loaded">The stored state, read after the activation committed (rule 2).</param>
/// <param name="Evidence">
/// The evidence that the storage is checked against before the peer participates. It is read before the activation.
/// </param>
/// <param name="Witness">The durability marker to update, or <see langword="null"/> if there is none.</param>
internal sealed record ActivatedPeer(LoadedPeer Loaded, StorageEvidence Evidence, IWitness? Witness);
