namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// The modeled state of a lock: its holder, the holder's request ID, the highest granted fencing token, and the
/// sessions that have ended.
/// </summary>
/// <remarks>
/// After a grant with an unknown outcome, the token is a lower bound until a response reveals the actual value. The
/// token never decreases, and an ended session is never the holder.
/// </remarks>
internal readonly record struct LockState(long? Holder, long Request, long Token, bool TokenIsKnown, SessionSet Ended)
{
    public bool IsFree => Holder is null;

    public bool IsHeldBy(long session) => Holder == session;

    /// <summary>
    /// Returns whether the lock is held and its holder's fencing token could be <paramref name="token"/>.
    /// </summary>
    /// <param name="token">The token, or 0 for any token.</param>
    public bool MayBeHeldWith(long token) =>
        Holder is not null && (token == 0 || (TokenIsKnown ? token == Token : token >= Token));

    /// <summary>Returns the state after a grant. The token is <see langword="null"/> if it is unknown.</summary>
    public LockState Grant(long session, long request, long? token) =>
        this with { Holder = session, Request = request, Token = token ?? Token + 1, TokenIsKnown = token is not null };

    /// <summary>Returns the state after a response revealed the token.</summary>
    /// <param name="token">The token, or 0 if it was not reported.</param>
    public LockState WithToken(long token) => token == 0 ? this : this with { Token = token, TokenIsKnown = true };

    // Returns the state after a release. For a free lock, it does not matter whether the last token is exact, so
    // TokenIsKnown is always set. Equivalent states then compare as equal.
    public LockState Release() => this with { Holder = null, Request = 0, TokenIsKnown = true };

    public LockState End(long session) =>
        (IsHeldBy(session) ? Release() : this) with { Ended = Ended.With(session) };

    public override string ToString() => Holder is null
        ? $"free, last token {Token}"
        : $"held by session {Holder} with token {(TokenIsKnown ? "" : "≥ ")}{Token}";
}
