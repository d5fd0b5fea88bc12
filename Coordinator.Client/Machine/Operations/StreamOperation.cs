using Coordinator.Client.Machine.Admission;
using Coordinator.Client.Machine.Sessions;
using Coordinator.Contracts;

namespace Coordinator.Client.Machine.Operations;

/// <summary>
/// A subscription, such as a watch, that continues until its caller stops it or the cluster ends it. Invariant: each
/// delivered item advances the stream's position, and every new connection resumes from that position, so no item is
/// lost or duplicated.
/// </summary>
internal abstract class StreamOperation : ClientOperation
{
    /// <summary>Always <see langword="false"/>, because a watch can be idle for days.</summary>
    public override bool ExpectsPromptResponse => false;

    public override RequestClass Class => RequestClass.Parked;

    /// <summary>Whether the cluster has sent at least one successful response for this stream.</summary>
    public bool HasBegun { get; set; }

    /// <summary>The number of delivered items that the consumer has not taken yet.</summary>
    public int WaitingItems { get; set; }

    /// <summary>The size of the delivered items that the consumer has not taken yet.</summary>
    public long WaitingBytes { get; set; }

    /// <summary>Whether the stream is suspended until the consumer catches up.</summary>
    public bool IsPaused { get; set; }

    /// <summary>The value of <see cref="WaitingBytes"/> at which the suspended stream resumes.</summary>
    public long ResumeBytes { get; set; }

    /// <summary>
    /// Whether the stream resumes from a position, such as a revision. Such a position is meaningless in another
    /// cluster.
    /// </summary>
    public virtual bool HasPosition => false;

    /// <summary>
    /// Returns the request that resumes the stream at its position. A partially received item is discarded and
    /// requested again.
    /// </summary>
    public abstract Watch Resume();

    /// <summary>
    /// Returns the new items from a batch of watch events in order, and advances the stream's position past them.
    /// </summary>
    public abstract IReadOnlyList<StreamItem> Take(WatchPage page);

    /// <summary>Moves the position back to an item of the last batch, so that a resumed stream starts there.</summary>
    /// <returns>False if the item cannot be requested again.</returns>
    public virtual bool TryRewindTo(StreamItem item) => false;
}

/// <summary>Streams the leader of an election whenever the leader changes or publishes a new value.</summary>
internal sealed class ElectionWatchOperation(string name) : StreamOperation
{
    private ElectionState? _seen;

    public override Watch Resume() =>
        new() { Election = new ObserveElection { Name = name, Seen = _seen?.Clone() } };

    public override IReadOnlyList<StreamItem> Take(WatchPage page)
    {
        if (page.Election is not { } state || state.Equals(_seen))
            return [];
        _seen = state;
        return [new StreamItem.Election(state)];
    }
}

/// <summary>
/// Streams the list of all locks that a session holds. The server sends the list whenever a lock ends or the
/// release of a lock is requested. The server also resends the list on each new connection, because the list is small
/// and lets the client verify its own state.
/// </summary>
internal sealed class SessionGrantsWatchOperation(long sessionId) : StreamOperation
{
    private long _notice;

    /// <summary>
    /// The session to check against each received list of locks, or <see langword="null"/> if the state machine
    /// delivers the lists to a caller instead.
    /// </summary>
    public Session? Session { get; init; }

    public override Watch Resume() => new() { Session = new ObserveSession { SessionId = sessionId } };

    public override IReadOnlyList<StreamItem> Take(WatchPage page)
    {
        if (page.Session is not { } notices || notices.Notice < _notice)
            return [];
        _notice = notices.Notice;
        return [new StreamItem.Session(notices)];
    }
}

/// <summary>Streams the jobs that a session has registered, whenever one of them changes.</summary>
internal sealed class JobWatchOperation(long sessionId) : StreamOperation
{
    private long _seen;

    public long SessionId => sessionId;

    public override Watch Resume() => new() { Jobs = new ObserveJobs { SessionId = sessionId, SeenIndex = _seen } };

    public override IReadOnlyList<StreamItem> Take(WatchPage page)
    {
        if (page.JobsIndex <= _seen)
            return [];
        _seen = page.JobsIndex;
        return [new StreamItem.Jobs(page.Jobs, page.JobsLost)];
    }
}

/// <summary>Streams the state of a requested job run whenever it changes.</summary>
internal sealed class RunWatchOperation(string job, long runId) : StreamOperation
{
    private RequestedRunInfo? _seen;

    public override Watch Resume() => new() { Run = new ObserveRun { Name = job, RunId = runId, Seen = _seen?.Clone() } };

    public override IReadOnlyList<StreamItem> Take(WatchPage page)
    {
        if (page.Run is not { } state || state.Equals(_seen))
            return [];
        _seen = state;
        return [new StreamItem.Run(state)];
    }
}
