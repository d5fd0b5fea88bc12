using Coordinator.Contracts;

namespace Coordinator.Client.Machine.Operations;

/// <summary>
/// Streams the changes to a key or a key prefix. Invariants: each revision is delivered completely, once and in order.
/// All revisions below <see cref="_next"/> have been delivered.
/// </summary>
internal sealed class ConfigWatchOperation(WatchConfig watch, bool reportProgress = false) : StreamOperation
{
    // The first revision that has not been delivered yet. For a watch that starts at the current revision, it is 0
    // until the cluster reports that revision.
    private long _next = watch.FromRevision;

    // The events received so far for a revision whose remaining events arrive in the next batch.
    private readonly List<ConfigEvent> _half = [];

    private long HalfRevision => _half.Count == 0 ? 0 : _half[0].Entry.ModifyRevision;

    public override bool HasPosition => _next > 0;

    public override Watch Resume()
    {
        _half.Clear();
        WatchConfig again = watch.Clone();
        again.FromRevision = _next;
        return new Watch { Config = again };
    }

    public override IReadOnlyList<StreamItem> Take(WatchPage page)
    {
        List<StreamItem> items = [];
        foreach (ConfigEvent change in page.Events)
        {
            long revision = change.Entry?.ModifyRevision ?? 0;
            if (_half.Count > 0 && revision != HalfRevision)
                Finish(items);
            if (revision >= _next && revision > 0)
                _half.Add(change);
        }

        if (!page.Continues && _half.Count > 0)
            Finish(items);

        // Do not advance past a revision until all of its events have arrived.
        long mark = _half.Count == 0 ? page.NextRevision : Math.Min(page.NextRevision, HalfRevision);
        if (mark > _next)
        {
            _next = mark;
            if (reportProgress)
                items.Add(new StreamItem.Revision(mark - 1, []));
        }

        return items;
    }

    public override bool TryRewindTo(StreamItem item)
    {
        // A progress item can name a revision that has already been delivered.
        if (item is not StreamItem.Revision { Events.Count: > 0 } revision)
            return false;

        _next = revision.Number;
        return true;
    }

    private void Finish(List<StreamItem> items)
    {
        long revision = HalfRevision;
        items.Add(new StreamItem.Revision(revision, _half.ToArray()));
        _half.Clear();
        _next = revision + 1;
    }
}
