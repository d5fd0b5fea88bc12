using Coordinator.Replica.Storage;

namespace Coordinator.Replica.Failover;

/// <summary>A timeline of one PostgreSQL cluster. The number is 0 if the server does not report it.</summary>
internal readonly record struct DatabaseTimeline(long System, long Number)
{
    private bool IsKnown => Number != 0;

    public static DatabaseTimeline Of(DatabaseMoment moment) => new(moment.System, moment.Timeline);

    /// <summary>Returns whether a promotion or a point-in-time recovery separates the two timelines.</summary>
    public bool HasReplaced(DatabaseTimeline former) => IsKnown && former.IsKnown && System == former.System && Number != former.Number;
}
