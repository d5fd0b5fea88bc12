using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// The leader's source of stamps (rules 10, 11). Invariant: between any two readings it advances by no more than real
/// time does, so log time may lag but never runs ahead; a pause, a lost quorum or a stopped database stop it.
/// </summary>
internal sealed class LeaderClock(long electionTimeoutUs)
{
    private long _readAtUs;

    /// <summary>The last reading known here of a leader's clock, the own included, and that leader's term.</summary>
    private (Term Term, long ValueUs) _known;

    public bool IsRunning { get; private set; }

    public long ValueUs { get; private set; }

    /// <summary>Of the leadership that it runs, or last ran, for.</summary>
    public Term Term { get; private set; }

    /// <summary>A leader has told what its clock shows, in a message of its term.</summary>
    public void Hear(Term term, long valueUs)
    {
        if (term >= _known.Term)
            _known = (term, term == _known.Term ? Math.Max(_known.ValueUs, valueUs) : valueUs);
    }

    /// <summary>
    /// The last reading known here, if a log that ends with an entry of <paramref name="lastTerm"/> may go on from it; else 0.
    /// That leader's clock was not behind anything in such a log. A later leader may have missed the reading, and then its
    /// stamps, and the renewals that it has taken, are lower.
    /// </summary>
    public long KnownUs(Term lastTerm) => _known.Term == lastTerm ? _known.ValueUs : 0;

    /// <param name="term">Of the leadership that begins.</param>
    /// <param name="lastTerm">Of the last entry in the leader's own log before that.</param>
    /// <param name="highestStampUs">In the leader's own log, uncommitted entries and snapshot included.</param>
    public void Start(Term term, Term lastTerm, long highestStampUs, long nowUs)
    {
        IsRunning = true;
        Term = term;
        ValueUs = Math.Max(Math.Max(highestStampUs, KnownUs(lastTerm)), 1);
        _readAtUs = nowUs;
    }

    public void Stop()
    {
        if (IsRunning)
            Hear(Term, ValueUs);
        IsRunning = false;
    }

    /// <summary>
    /// The group has rested, with nothing that could become due: its time counts in full, as it shortens nobody's lease.
    /// Before the first stamp after the rest, or it would shorten that one's.
    /// </summary>
    public void Resume(long nowUs)
    {
        ValueUs += Math.Max(0, nowUs - _readAtUs);
        _readAtUs = Math.Max(_readAtUs, nowUs);
    }

    /// <param name="quorumHeardUs">When a quorum last answered this leader.</param>
    /// <param name="oldestAppendUs">When the oldest append without a quorum was made; null if there is none.</param>
    public void Advance(long nowUs, long quorumHeardUs, long? oldestAppendUs)
    {
        long elapsedUs = Math.Clamp(nowUs - _readAtUs, 0, electionTimeoutUs);
        _readAtUs = Math.Max(_readAtUs, nowUs);
        bool quorumSilent = nowUs - quorumHeardUs > electionTimeoutUs;
        bool appendStuck = oldestAppendUs is { } since && nowUs - since > electionTimeoutUs;
        if (!quorumSilent && !appendStuck)
            ValueUs += elapsedUs;
    }
}
