using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>Peers are placed by <see cref="PeerPlacementDirector"/>.</summary>
[Serializable]
public sealed class PeerPlacement : PlacementStrategy
{
    internal static PeerPlacement Instance { get; } = new();
}
