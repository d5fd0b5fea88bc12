using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>The placement strategy for peers, which <see cref="PeerPlacementDirector"/> implements.</summary>
[Serializable]
internal sealed class PeerPlacement : PlacementStrategy
{
    internal static PeerPlacement Instance { get; } = new();
}
