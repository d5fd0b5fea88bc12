using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>
/// Detects a server that cannot reach a quorum. A partitioned server continues to respond with rejections and
/// increasingly stale data. The client therefore leaves a server if keep-alives and dedicated quorum checks get no
/// response from a quorum for too long, regardless of other responses.
/// </summary>
internal sealed class QuorumWatch(MachineOptions options, MachineClock clock, Backoff backoff, Link link, SessionList sessions)
{
    // The time of the first keep-alive or quorum check since the last response from a quorum (null if none was sent),
    // and the timeout for it.
    private TimeSpan? _awaitedSince;
    private TimeSpan _patience;

    // Whether a caller is reading the server's local state, which needs no quorum.
    private bool _showsOwnState;
    private TimeSpan _questionAt = TimeSpan.MaxValue;
    private QueryOperation? _question;

    public TimeSpan QuestionDue => link.IsReady && _awaitedSince is null ? _questionAt : TimeSpan.MaxValue;

    public TimeSpan SilenceEnd
    {
        get
        {
            if (!link.IsReady || _awaitedSince is not { } since)
                return TimeSpan.MaxValue;
            TimeSpan end = since + _patience;
            // A large response is still arriving, and other responses are queued behind it. A live session cannot wait
            // for it as long as a read can.
            if (link.PartAt is { } partAt)
            {
                TimeSpan longest = sessions.IsAnyAlive ? 2 * _patience : options.RequestTimeout;
                end = Later(end, Earlier(partAt + options.SilenceMax, since + longest));
            }
            return Later(end, clock.ListeningEnd);
        }
    }

    public void Begin()
    {
        _awaitedSince = null;
        _showsOwnState = false;
        _patience = backoff.Spread(options.QuorumSilenceMax(link.CutOffs));
        // After leaving a partitioned server, check the new server immediately.
        _questionAt = link.CutOffs == 0 ? TimeSpan.MaxValue : clock.Monotonic;
    }

    /// <summary>Stops monitoring the current link.</summary>
    /// <returns>
    /// The open quorum check, if any. The caller must close it, or it would make an otherwise idle client reconnect.
    /// </returns>
    public QueryOperation? End()
    {
        QueryOperation? question = _question;
        _awaitedSince = null;
        _question = null;
        return question;
    }

    /// <summary>Records that a request was sent whose response requires a quorum.</summary>
    public void Expect() => _awaitedSince ??= clock.Monotonic;

    public void OnHeard()
    {
        _awaitedSince = null;
        _questionAt = _showsOwnState ? clock.Monotonic + MachineOptions.QuorumAskedEvery : TimeSpan.MaxValue;
        if (link.CutOffs == 0)
            return;
        link.CutOffs = 0;
        _patience = backoff.Spread(options.QuorumSilenceMax(0));
    }

    /// <summary>Handles the rejection of a keep-alive or a quorum check.</summary>
    public void OnRefused(ErrorCode code)
    {
        // A leader exists but is overloaded. Connecting to other servers would add to its load.
        if (code == ErrorCode.Overloaded)
            OnHeard();
    }

    /// <summary>
    /// Schedules a quorum check because a caller is reading the server's local state, which could become stale
    /// unnoticed.
    /// </summary>
    public void OnOwnStateShown()
    {
        _showsOwnState = true;
        AskBy(clock.Monotonic + MachineOptions.QuorumAskedEvery);
    }

    public void AskBy(TimeSpan time) => _questionAt = Earlier(_questionAt, time);

    /// <summary>Creates the next quorum check.</summary>
    public QueryOperation Ask(long id)
    {
        _questionAt = TimeSpan.MaxValue;
        // Every caller is allowed to make this small read, whether or not the session exists.
        _question = new QueryOperation(new Query { GetSession = new GetSession { SessionId = 1 } }) { Id = id, IsQuestion = true };
        Expect();
        return _question;
    }

    public bool IsQuestion(QueryOperation query) => query == _question;

    /// <summary>Records the response to a quorum check.</summary>
    /// <param name="hasStreams">
    /// Whether streams are open. Streams expose the server's local state continuously, whereas each read reports
    /// itself.
    /// </param>
    public void OnQuestionAnswered(bool hasStreams)
    {
        _question = null;
        _showsOwnState = hasStreams;
    }

    /// <summary>Checks whether the server has gone too long without a quorum.</summary>
    /// <returns>
    /// The reason to drop the link, or <see langword="null"/> if the server appears to have a quorum.
    /// </returns>
    public string? FindSilence()
    {
        if (clock.Monotonic < SilenceEnd)
            return null;
        string reason = $"The server has not reached a quorum for {clock.Monotonic - _awaitedSince}.";
        link.CutOff(reason);
        return reason;
    }
}
