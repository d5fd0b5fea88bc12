using System.ComponentModel;
using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The side effects of applying entries, in addition to their results. Each apply appends to the lists, and the owner
/// clears them.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ApplyEffects
{
    /// <summary>
    /// The waits from earlier entries that were granted, timed out, were canceled or ended with their session.
    /// </summary>
    public List<WaitEnded> WaitsEnded { get; } = [];

    public List<EndedSession> SessionsEnded { get; } = [];

    /// <summary>The grants that ended involuntarily for a reason other than the end of their session.</summary>
    public List<HoldingEnded> HoldingsEnded { get; } = [];

    /// <summary>The holders that were asked to release their grants.</summary>
    public List<ReleaseRequested> ReleasesRequested { get; } = [];

    /// <summary>
    /// The current state of each election whose leader or value changed. Each election is listed once.
    /// </summary>
    public List<ElectionChanged> ElectionsChanged { get; } = [];

    /// <summary>The changed jobs whose subscribed sessions must be notified. Each job is listed once.</summary>
    internal List<Job> JobsChanged { get; } = [];

    /// <summary>
    /// The jobs that were corrected because they waited for a time far ahead of the leader's clock. They are used only
    /// for logging.
    /// </summary>
    internal List<JobAhead> JobsAhead { get; } = [];

    /// <summary>The sessions that started to follow a job or another schedule of it, or that lost a job.</summary>
    internal List<long> JobsFollowed { get; } = [];

    /// <summary>Whether the entry changed the membership, in which case Raft's configuration must be updated.</summary>
    public bool PeersChanged { get; internal set; }

    /// <summary>Whether the access policy changed, in which case watchers may have lost their permission.</summary>
    public bool AccessChanged { get; internal set; }

    public void Clear()
    {
        PeersChanged = false;
        AccessChanged = false;
        WaitsEnded.Clear();
        SessionsEnded.Clear();
        HoldingsEnded.Clear();
        ReleasesRequested.Clear();
        ElectionsChanged.Clear();
        JobsChanged.Clear();
        JobsFollowed.Clear();
        JobsAhead.Clear();
    }
}

/// <summary>A wait that has ended.</summary>
/// <param name="EntryIndex">The log index of the acquire that waited.</param>
/// <param name="RequestId">The request ID of the acquire, or 0 if it had none.</param>
/// <param name="Result">The final result, which is never <see cref="Outcome.Queued"/>.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct WaitEnded(long EntryIndex, long SessionId, long RequestId, CommandResult Result);

[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct EndedSession(long SessionId, SessionEndReason Reason);

[EditorBrowsable(EditorBrowsableState.Never)]
public enum SessionEndReason
{
    /// <summary>The session's deadline passed in log time.</summary>
    Expired,

    /// <summary>The client closed the session.</summary>
    Closed,

    /// <summary>A new access policy does not allow the owner to have a session.</summary>
    Revoked,
}

/// <summary>A grant that ended involuntarily.</summary>
/// <param name="EntryIndex">The log index of the acquire.</param>
/// <param name="SessionId">The holder's session, or 0 for a lease.</param>
/// <param name="RequestId">The request ID of the acquire, or 0 if it had none.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct HoldingEnded(
    HoldingKind Kind,
    string Name,
    long EntryIndex,
    long SessionId,
    long RequestId,
    long Token,
    HoldingEndReason Reason);

[EditorBrowsable(EditorBrowsableState.Never)]
public enum HoldingEndReason
{
    /// <summary>The maximum hold time elapsed in log time.</summary>
    MaxHoldPassed,

    /// <summary>The lease was not renewed in time.</summary>
    LeaseExpired,

    Forced,
}

/// <summary>A request for a holder to release its grant.</summary>
/// <param name="SessionId">The holder's session, or 0 for a lease.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ReleaseRequested(HoldingKind Kind, string Name, long SessionId, long Token, string Reason);

internal readonly record struct JobAhead(string Name, long AheadMs);

/// <summary>The new state of an election.</summary>
/// <param name="LeaderSessionId">The leader's session, or 0 if there is no leader.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ElectionChanged(string Name, long LeaderSessionId, long Token, string Value);
