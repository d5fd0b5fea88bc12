namespace Coordinator.Raft;

/// <summary>Specifies how a leader confirms its leadership before it responds to a ReadIndex request.</summary>
public enum ReadOnlyOption : byte
{
    /// <summary>The leader confirms its leadership with a quorum.</summary>
    Safe,

    /// <summary>
    /// The leader relies on its lease. This saves a round trip, but reads can be stale if clocks drift or pause.
    /// Requires <see cref="RaftOptions.CheckQuorum"/>.
    /// </summary>
    LeaseBased,
}
