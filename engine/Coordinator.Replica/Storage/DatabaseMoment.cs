namespace Coordinator.Replica.Storage;

/// <summary>A position in a database's history.</summary>
/// <remarks>
/// A field is 0 if PostgreSQL does not report it. Such a position cannot prove that the history is intact.
/// </remarks>
/// <param name="System">PostgreSQL's system identifier, which initdb assigns to the database cluster.</param>
/// <param name="Timeline">The timeline, which changes with each promotion and point-in-time recovery.</param>
/// <param name="Lsn">
/// A write-ahead log position that the database has definitely reached. It is at or before the flushed position.
/// </param>
internal readonly record struct DatabaseMoment(long System, long Timeline, long Lsn)
{
    /// <summary>
    /// Identifies the physical copy of the cluster's database rows, or is 0 if unknown. A logical copy, such as a
    /// restored dump, has a different value even on the same PostgreSQL server and timeline.
    /// </summary>
    public long Origin { get; init; }

    /// <summary>
    /// Returns whether this position continues the same history as an earlier one. A result of <see langword="false"/>
    /// does not prove data loss, because every failover starts a new timeline.
    /// </summary>
    public bool Continues(DatabaseMoment earlier) =>
        Timeline != 0 && System == earlier.System && Timeline == earlier.Timeline && Lsn >= earlier.Lsn;

    /// <summary>Returns whether both positions have the same server, timeline and origin.</summary>
    internal bool HasIdentityOf(DatabaseMoment other) => System == other.System && Timeline == other.Timeline && Origin == other.Origin;
}
