namespace Coordinator.Replica.Storage;

/// <summary>Where a database's own history stands.</summary>
/// <remarks>A server may not tell all of it: then that is 0, and nothing vouches for anything.</remarks>
/// <param name="System">PostgreSQL's system identifier: of the cluster of databases, given by initdb.</param>
/// <param name="Timeline">Another one begins with each promotion and each recovery to a point in time.</param>
/// <param name="Lsn">A position of its write-ahead log that is certainly reached, and at the latest flushed.</param>
public readonly record struct DatabaseMoment(long System, long Timeline, long Lsn)
{
    /// <summary>
    /// Identifies the physical rows of the cluster, or is 0 if unknown. A logical copy, such as a restored dump, has another
    /// origin even on the same server and timeline.
    /// </summary>
    public long Origin { get; init; }

    /// <summary>Whether the same history has gone on since then. False is no proof of a loss: each fail-over begins another timeline.</summary>
    public bool Continues(DatabaseMoment earlier) =>
        Timeline != 0 && System == earlier.System && Timeline == earlier.Timeline && Lsn >= earlier.Lsn;
}
