namespace Coordinator.Replica.Failover;

/// <summary>The decision on whether peers are allowed to use a new timeline (safety rule 35).</summary>
/// <param name="Unchecked">The names of the hosts that have not checked the timeline.</param>
internal sealed record TimelineVerdict(TimelineAction Action, DatabaseTimeline Timeline, IReadOnlyList<string> Unchecked);

internal enum TimelineAction
{
    Wait,

    /// <summary>Use the timeline. A host that has reported a loss has also fenced off the running peers.</summary>
    Continue,

    Recover,
}
