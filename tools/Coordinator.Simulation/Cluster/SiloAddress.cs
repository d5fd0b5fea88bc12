using System.Globalization;
using Coordinator.Raft;

namespace Coordinator.Simulation.Cluster;

/// <summary>Maps between peers and the addresses at which clients reach their silos.</summary>
internal static class SiloAddress
{
    private const string Prefix = "http://silo-";

    public static string Of(PeerId peer) => $"{Prefix}{peer}";

    public static PeerId PeerAt(string address) =>
        new(long.Parse(address.AsSpan(Prefix.Length), NumberStyles.None, CultureInfo.InvariantCulture));
}
