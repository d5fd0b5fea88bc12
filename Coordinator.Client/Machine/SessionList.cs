namespace Coordinator.Client.Machine;

/// <summary>The client's sessions that are not over, oldest first. There are several only if one has reached its limit of locks.</summary>
internal sealed class SessionList(MachineOptions options)
{
    private readonly List<Session> _sessions = [];

    /// <summary>Where new requests go: the last one, or null.</summary>
    public Session? Current { get; private set; }

    /// <summary>Of a client that has one session for all of its life.</summary>
    public bool IsOnlyOneLost { get; private set; }

    public bool IsAnyAlive => _sessions.Exists(session => session.IsAlive);

    public int Count => _sessions.Count;

    public Session this[int index] => _sessions[index];

    public List<Session>.Enumerator GetEnumerator() => _sessions.GetEnumerator();

    public Session[] ToArray() => [.. _sessions];

    public Session? Find(Predicate<Session> isWanted) => _sessions.Find(isWanted);

    /// <summary>A new one, to be opened, in the place of one that was not.</summary>
    public Session Begin(long correlationId)
    {
        if (Current is { } unopened)
            _sessions.Remove(unopened);
        Current = new Session(options.NextNonce(), correlationId) { Ttl = options.SessionTtl };
        _sessions.Add(Current);
        return Current;
    }

    /// <summary>The next one takes over; what this one holds and waits for stays in it.</summary>
    public void DrainCurrent()
    {
        Current!.Phase = SessionPhase.Draining;
        Current = null;
    }

    /// <summary>One that was only full still serves for all but another holding.</summary>
    /// <returns>Whether there is one.</returns>
    public bool ReturnToFormer()
    {
        Current = _sessions.FindLast(former => former.Phase == SessionPhase.Draining);
        if (Current is null)
            return false;
        Current.Phase = SessionPhase.Open;
        return true;
    }

    public void End(Session session)
    {
        IsOnlyOneLost |= options.IsSingleSession && session.IsAlive;
        session.Phase = SessionPhase.Over;
        _sessions.Remove(session);
        if (Current == session)
            Current = null;
    }
}
