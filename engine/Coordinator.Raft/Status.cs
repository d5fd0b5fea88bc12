namespace Coordinator.Raft;

/// <summary>A copy of a peer's observable state.</summary>
public sealed record Status
{
    public required PeerId Id { get; init; }
    public required HardState HardState { get; init; }
    public required SoftState SoftState { get; init; }
    public required long Applied { get; init; }
    public required long FirstIndex { get; init; }
    public required long LastIndex { get; init; }

    /// <summary>The target of the current leadership transfer.</summary>
    public required PeerId LeadTransferee { get; init; }

    public required Configuration Configuration { get; init; }

    /// <summary>
    /// The progress of every tracked peer, including this one, ordered by ID. The list is empty unless this peer is the
    /// leader.
    /// </summary>
    public required IReadOnlyList<PeerProgress> Progress { get; init; }
}

/// <summary>A leader's view of one peer.</summary>
/// <param name="Match">The last index at which the logs are known to match.</param>
/// <param name="Next">The index of the next entry to send.</param>
/// <param name="PendingSnapshot">The index of the in-flight snapshot, or 0 if there is none.</param>
/// <param name="RecentActive">Whether the peer has responded since the last quorum check.</param>
/// <param name="Paused">Whether sending to the peer is paused.</param>
/// <param name="Inflight">The number of unacknowledged append messages.</param>
/// <param name="InflightFull">Whether a limit on in-flight messages has been reached.</param>
public readonly record struct PeerProgress(
    PeerId Peer,
    ProgressState State,
    long Match,
    long Next,
    long PendingSnapshot,
    bool IsLearner,
    bool RecentActive,
    bool Paused,
    int Inflight,
    bool InflightFull);
