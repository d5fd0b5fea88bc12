using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// The client's sessions that have not ended, oldest first. There are several only if a session has reached its limit
/// of locks or winds down.
/// </summary>
internal sealed class SessionList(ClientStateMachineOptions options)
{
    private readonly List<Session> _sessions = [];

    // An ended session's keys can remain until its last open operation, which closes it, is confirmed.
    private readonly List<Session> _endedWithKeys = [];

    /// <summary>The session that new requests use, or <see langword="null"/> if there is none.</summary>
    public Session? Current { get; private set; }

    /// <summary>Whether the client is limited to a single session and has lost that session.</summary>
    public bool IsOnlyOneLost { get; private set; }

    public bool IsAnyAlive => _sessions.Exists(session => session.IsAlive);

    public bool IsAnyWindingDown => _sessions.Exists(session => session.Phase == SessionPhase.WindingDown);

    /// <summary>Whether the client is deleting a lost session's bound keys, one by one or with the session.</summary>
    public bool IsAnyDeletingKeys => _endedWithKeys.Exists(session => session.OpenOperations > 0)
        || _sessions.Exists(session => session is { Phase: SessionPhase.WindingDown, HasKeys: true, OpenWindDownRequests: > 0 });

    public int Count => _sessions.Count;

    public Session this[int index] => _sessions[index];

    public List<Session>.Enumerator GetEnumerator() => _sessions.GetEnumerator();

    public Session[] ToArray() => [.. _sessions];

    public Session? Find(Predicate<Session> isWanted) => _sessions.Find(isWanted);

    /// <summary>
    /// Adds a new session that is not yet open and makes it the current session. If the previous current session was
    /// never opened, that session is removed.
    /// </summary>
    public Session Begin(long correlationId)
    {
        if (Current is { } unopened)
            _sessions.Remove(unopened);
        Current = new Session(ClientSessionNonce.Mark(options.NextNonce()), correlationId) { Ttl = options.SessionTtl };
        _sessions.Add(Current);
        return Current;
    }

    /// <summary>
    /// Stops using the current session for new requests. The session keeps its locks and its waiting requests.
    /// </summary>
    public void DrainCurrent()
    {
        Current!.Phase = SessionPhase.Draining;
        Current = null;
    }

    /// <summary>
    /// Switches back to the most recently replaced session after a new session could not be opened. Although the
    /// replaced session has reached its limit on locks, it can still serve every request except acquiring another lock.
    /// </summary>
    /// <returns>Whether a replaced session was available.</returns>
    public bool ReturnToFormer()
    {
        Current = _sessions.FindLast(former => former.Phase == SessionPhase.Draining);
        if (Current is null)
            return false;
        Current.Phase = SessionPhase.Open;
        return true;
    }

    /// <summary>Marks a session as lost, but keeps it in the list so that it is renewed.</summary>
    public void WindDown(Session session) => Retire(session, SessionPhase.WindingDown);

    public void End(Session session)
    {
        Retire(session, SessionPhase.Over);
        _sessions.Remove(session);

        _endedWithKeys.RemoveAll(ended => ended.OpenOperations == 0);
        if (session.HasKeys)
            _endedWithKeys.Add(session);
    }

    private void Retire(Session session, SessionPhase phase)
    {
        IsOnlyOneLost |= options.IsSingleSession && session.IsAlive;
        session.Phase = phase;
        if (Current == session)
            Current = null;
    }
}
