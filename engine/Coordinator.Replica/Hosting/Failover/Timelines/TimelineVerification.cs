using Coordinator.Replica.Storage;

namespace Coordinator.Replica.Failover;

/// <summary>The timeline and the database server that a running peer is allowed to use (safety rule 35).</summary>
/// <param name="Verified">The last timeline on which no other activation of the peer can be missing.</param>
/// <param name="ServerStart">The server from which the peer was last loaded, or 0 if that no longer matters.</param>
/// <param name="IsPending">Whether that server has another timeline, so that the peer must grant nothing.</param>
internal sealed record TimelineVerification(DatabaseTimeline Verified, long ServerStart, bool IsPending)
{
    /// <summary>Returns the state of a starting peer, whose verdict has covered the timeline.</summary>
    public static TimelineVerification Of(LoadedPeer loaded) => new(DatabaseTimeline.Of(loaded.Moment), loaded.DatabaseStart, IsPending: false);

    public static TimelineVerification After(TimelineVerdict verdict) => new(verdict.Timeline, ServerStart: 0, IsPending: false);

    public TimelineVerification AfterReactivation(LoadedPeer loaded) =>
        Covers(loaded.Moment) ? Of(loaded) : new(Verified, loaded.DatabaseStart, IsPending: true);

    /// <summary>Returns whether the peer can grant locks at this position, and record it in its marker.</summary>
    public bool Covers(DatabaseMoment moment) => !DatabaseTimeline.Of(moment).HasReplaced(Verified);

    /// <summary>
    /// Returns whether the peer can write to a server and confirm its epoch there without reactivating.
    /// </summary>
    /// <param name="latest">
    /// The host's latest reading, which can show that a restarted server has kept its timeline.
    /// </param>
    public bool Accepts(long serverStart, HostReading? latest) =>
        serverStart == ServerStart || (latest is not null && latest.ServerStart == serverStart && latest.Timeline == Verified);
}
