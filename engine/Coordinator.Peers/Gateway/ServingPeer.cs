namespace Coordinator.Grains;

/// <summary>Where a request can be served now. A closed set.</summary>
internal abstract record ServingPeer
{
    private ServingPeer()
    {
    }

    internal sealed record Local(PeerLoop Peer) : ServingPeer;

    /// <summary>On another silo that is connected.</summary>
    internal sealed record Remote(string Silo) : ServingPeer;
}

/// <summary>When a request arrived here, and from where.</summary>
/// <param name="IsForwarded">
/// Another silo has forwarded it: it is served here at once, or refused with <c>NotLeader</c>.
/// </param>
internal readonly record struct RequestOrigin(long StartedAt, bool IsForwarded);
