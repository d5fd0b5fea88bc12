using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Log time between the entries (rules 10 and 11). An idle leader writes no stamps (rule 12), so each of its messages tells
/// what its clock shows, and whoever leads next goes on from there.
/// </summary>
internal sealed class LogTime(ReplicaContext replica, HeardPeers peers)
{
    private readonly LeaderClock _clock = new(replica.Options.ElectionTimeoutUs);

    /// <summary>The leader's appends, oldest first, since the last one that is committed.</summary>
    private readonly Queue<(long LastIndex, long SinceUs)> _appendTimes = new();

    /// <summary>This replica leads, and its clock gives the stamps.</summary>
    public bool IsRunning => _clock.IsRunning;

    /// <summary>Of a leader: the next stamp.</summary>
    public long StampUs => _clock.ValueUs;

    /// <summary>
    /// For answers: how late it is, though the last entry may be old. A follower knows what its leader has told last.
    /// </summary>
    public long NowUs => _clock.IsRunning ? _clock.ValueUs : _clock.KnownUs(replica.Raft.LastTerm);

    /// <summary>As leadership begins.</summary>
    public void Start()
    {
        _appendTimes.Clear();
        _clock.Start(replica.Raft.Term, LastTermBefore(replica.Raft.Term), HighestStampUs(), replica.NowUs);
    }

    public void Stop() => _clock.Stop();

    /// <summary>The group has rested.</summary>
    public void Resume() => _clock.Resume(replica.NowUs);

    /// <summary>First in a turn's end: what leaves in it, and what is proposed, is as of now.</summary>
    public void Advance()
    {
        if (!replica.IsLeader || !_clock.IsRunning)
            return;
        while (_appendTimes.TryPeek(out var append) && append.LastIndex <= replica.Raft.CommitIndex)
            _appendTimes.Dequeue();
        _clock.Advance(replica.NowUs, peers.QuorumHeardUs(), _appendTimes.TryPeek(out var oldest) ? oldest.SinceUs : null);
    }

    public void Appended(long index) => _appendTimes.Enqueue((index, replica.NowUs));

    /// <summary>To be told with the message; 0: nothing.</summary>
    public long ToTellWith(Message message) => _clock.IsRunning && message.Term == _clock.Term && IsFromLeader(message.Type)
        ? _clock.ValueUs
        : 0;

    /// <summary>
    /// After Raft has heard it: the entries that it brings are of its leader's log, and only who has one of that term may go on
    /// from that leader's clock.
    /// </summary>
    public void Hear(Envelope envelope)
    {
        if (envelope.ClockUs > 0 && IsFromLeader(envelope.Message.Type) && envelope.Message.Term == replica.Raft.LastTerm)
            _clock.Hear(envelope.Message.Term, envelope.ClockUs);
    }

    private static bool IsFromLeader(MessageType type) =>
        type is MessageType.App or MessageType.Heartbeat or MessageType.Snap or MessageType.TimeoutNow;

    /// <summary>
    /// Of the whole own log, uncommitted entries and snapshot included (rule 10). Keep-alives carry no stamp, but say as of when
    /// they are: after a restart of all peers that may be the latest that is known. Only the last entry that tells a time counts for that.
    /// A keep-alive of a session that had ended leaves no trace in the state, so a leader that had applied it may have begun below it.
    /// </summary>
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

    /// <summary>Of the last entry in the own log that a leader of <paramref name="term"/> has found there.</summary>
    private Term LastTermBefore(Term term)
    {
        RawNode raft = replica.Raft;
        long index = raft.LastIndex;
        while (raft.TermAt(index) == term)
            index--;
        return raft.TermAt(index) ?? Term.Zero;
    }
}
