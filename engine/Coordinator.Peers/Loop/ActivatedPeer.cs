using Coordinator.Grains;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Storage;

namespace Coordinator.Peers;

/// <summary>
/// A peer whose storage this process has just taken over. A <see cref="PeerLoop"/> starts from this data.
/// </summary>
/// <param name="Loaded">The stored state, read after the activation committed (safety rule 2).</param>
/// <param name="Evidence">
/// The record of earlier writes, read before the activation. The storage is compared with it to detect a database
/// rollback before the peer participates in its group.
/// </param>
/// <param name="DurabilityMarker">The durability marker to update, or <see langword="null"/> if there is none.</param>
internal sealed record ActivatedPeer(LoadedPeer Loaded, StorageEvidence Evidence, IDurabilityMarker? DurabilityMarker);
