using System.ComponentModel;
using Coordinator.Contracts;

namespace Coordinator.Replica;

/// <summary>
/// A watcher's position, stored as the request for its next page. Everything before that position was on the pages
/// passed to <see cref="Advance"/>.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class WatchPosition(Watch watch)
{
    private Watch _next = watch.Clone();

    /// <summary>Whether the first page has been received.</summary>
    public bool HasBegun { get; private set; }

    /// <summary>
    /// Returns the request for the next page. The instance is never modified, because a replica may still be using it.
    /// </summary>
    public Watch Next() => _next;

    public void Advance(WatchPage page)
    {
        ArgumentNullException.ThrowIfNull(page);
        HasBegun = true;
        Watch next = _next.Clone();
        next.SeenIndex = Math.Max(next.SeenIndex, page.Position.Index);
        if (next.Config is { } config)
        {
            config.FromRevision = page.NextRevision;
            config.ClearAfterKey();
            if (page.Continues)
                config.AfterKey = page.Events[^1].Entry.Key;
        }
        if (next.Election is { } election && page.Election is { } leader)
            election.Seen = leader;
        if (next.Session is { } session && page.Session is { } notices)
            session.SeenNotice = notices.Notice;
        if (next.Audit is { } audit)
            audit.FromNumber = page.NextAuditNumber;
        if (next.Jobs is { } jobs && page.JobsIndex != 0)
            jobs.SeenIndex = page.JobsIndex;
        _next = next;
    }
}
