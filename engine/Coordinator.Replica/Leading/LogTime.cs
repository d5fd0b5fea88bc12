using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Tracks log time between entries (rules 10 and 11). An idle leader writes no timestamps (rule 12), so each of its
/// messages carries its clock reading, and the next leader continues from that reading.
/// </summary>
internal sealed class LogTime(ReplicaContext replica, HeardPeers peers)
{
    private readonly LeaderClock _clock = new(replica.Options.ElectionTimeoutUs);

    /// <summary>The leader's uncommitted appends, oldest first.</summary>
    private readonly Queue<(long LastIndex, long SinceUs)> _appendTimes = new();

    /// <summary>Whether this replica is the leader and its clock supplies the timestamps.</summary>
    public bool IsRunning => _clock.IsRunning;

    /// <summary>On a leader, the next timestamp.</summary>
    public long StampUs => _clock.ValueUs;

    /// <summary>
    /// The current log time for responses, which can be later than the last entry. A follower uses the last reading
    /// from its leader.
    /// </summary>
    public long NowUs => _clock.IsRunning ? _clock.ValueUs : _clock.KnownUs(replica.Raft.LastTerm);

    /// <summary>Starts the clock when this replica becomes the leader.</summary>
    public void Start()
    {
        _appendTimes.Clear();
        _clock.Start(replica.Raft.Term, LastTermBefore(replica.Raft.Term), HighestStampUs(), replica.NowUs);
    }

    public void Stop() => _clock.Stop();

    /// <summary>Resumes the clock after the group was quiesced.</summary>
    public void Resume() => _clock.Resume(replica.NowUs);

    /// <summary>
    /// Advances the clock. This runs first at the end of a turn, so that the turn's messages and proposals carry the
    /// current time.
    /// </summary>
    public void Advance()
    {
        if (!replica.IsLeader || !_clock.IsRunning)
            return;
        while (_appendTimes.TryPeek(out var append) && append.LastIndex <= replica.Raft.CommitIndex)
            _appendTimes.Dequeue();
        _clock.Advance(replica.NowUs, peers.QuorumHeardUs(), _appendTimes.TryPeek(out var oldest) ? oldest.SinceUs : null);
    }

    public void Appended(long index) => _appendTimes.Enqueue((index, replica.NowUs));

    /// <summary>Returns the clock reading to send with a message, or 0 for none.</summary>
    public long ToTellWith(Message message) => _clock.IsRunning && message.Term == _clock.Term && IsFromLeader(message.Type)
        ? _clock.ValueUs
        : 0;

    /// <summary>
    /// Records the clock reading in a leader's message. This must run after Raft has processed the message, because a
    /// replica can continue from that clock only if its log ends with an entry of that leader's term.
    /// </summary>
    public void Hear(Envelope envelope)
    {
        if (envelope.ClockUs > 0 && IsFromLeader(envelope.Message.Type) && envelope.Message.Term == replica.Raft.LastTerm)
            _clock.Hear(envelope.Message.Term, envelope.ClockUs);
    }

    private static bool IsFromLeader(MessageType type) =>
        type is MessageType.App or MessageType.Heartbeat or MessageType.Snap or MessageType.TimeoutNow;

    /// <summary>
    /// Returns the highest timestamp in the local log, including uncommitted entries and the snapshot (rule 10).
    /// </summary>
    /// <remarks>
    /// Keep-alives have no timestamp but carry an as-of time, which can be the latest known time after all peers
    /// restart. An as-of time counts only if it is in the last entry that carries a time. A keep-alive for an ended
    /// session leaves no trace in the state, so a leader that applied it may have started at an earlier time.
    /// </remarks>
    private long HighestStampUs()
    {
        long highest = Math.Max(replica.State.LogTimeUs, replica.State.LastKeptAliveUs());
        long lastUs = 0;
        foreach (Entry entry in replica.UnappliedEntries())
        {
            highest = Math.Max(highest, entry.Stamp);
            if ((entry.Stamp != 0 ? entry.Stamp : KeptAliveUs(entry)) is > 0 and var toldUs)
                lastUs = toldUs;
        }
        return Math.Max(highest, lastUs);
    }

    private static long KeptAliveUs(Entry entry) => entry.Type == EntryType.Normal && !entry.Data.IsEmpty
        ? Command.Parser.ParseFrom(entry.Data.Span).KeepAlive?.AsOfUs ?? 0
        : 0;

    /// <summary>
    /// Returns the term of the last local entry that precedes the entries of <paramref name="term"/>.
    /// </summary>
    private Term LastTermBefore(Term term)
    {
        RawNode raft = replica.Raft;
        long index = raft.LastIndex;
        while (raft.TermAt(index) == term)
            index--;
        return raft.TermAt(index) ?? Term.Zero;
    }
}
