using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Grains;

/// <summary>
/// Stands between a peer and its transport, and saves messages of which the next one tells the same: the append without entries that
/// tells of a commit, and a follower's first answer in a read round. With their answers they are half of all. While the next one has come
/// soon each time, such a message is held back for it. Invariants: messages to one peer keep their order; one is left out only for a later
/// one of its type; so to Raft it is a message that was late or lost. For the turns of one loop alone.
/// </summary>
/// <param name="send">Carries an envelope to another peer.</param>
/// <param name="wake">Has the loop make a turn; called by a timer.</param>
internal sealed class HeldMessages(Action<Envelope> send, Action wake, TimeProvider time) : IDisposable
{
    /// <summary>How long a message waits for the next one. The timer is not set anew for each, so it may leave after twice as long.</summary>
    internal static readonly TimeSpan HoldTime = TimeSpan.FromMilliseconds(4);

    /// <summary>Messages are held only after the next one has come in time this often in a row, so that writes which stand alone are not delayed.</summary>
    internal const int SeriesMin = 8;

    private readonly Dictionary<PeerId, Receiver> _receivers = [];
    private ITimer? _timer;
    private int _isTimerSet;

    public void Send(Envelope envelope)
    {
        MessageType type = envelope.Message.Type;
        bool mayWait = envelope.IsProvisional || (type == MessageType.App && envelope.Message.Entries.IsEmpty);
        if (!_receivers.TryGetValue(envelope.To, out Receiver? receiver))
            _receivers.Add(envelope.To, receiver = new Receiver());
        if (type != receiver.Type)
            Release(receiver);
        if (mayWait)
        {
            // Where one takes the place of another, the time counts from the first.
            if (receiver.Held is null)
                (receiver.Type, receiver.Since) = (type, time.GetTimestamp());
            receiver.Held = envelope;
            return;
        }
        if (type == receiver.Type && receiver.Since is { } since)
        {
            receiver.Series = time.GetElapsedTime(since) < HoldTime ? Math.Min(receiver.Series + 1, SeriesMin) : 0;
            (receiver.Held, receiver.Since) = (null, null);
        }
        send(envelope);
    }

    /// <summary>Sends those after which no other is to be expected, or has come in time.</summary>
    public void EndTurn()
    {
        foreach (Receiver receiver in _receivers.Values)
        {
            if (receiver.Held is null)
                continue;
            if (receiver.Series < SeriesMin || time.GetElapsedTime(receiver.Since!.Value) >= HoldTime)
                Release(receiver);
            else
                SetTimer();
        }
    }

    /// <summary>After the last turn. What is held is sent.</summary>
    public void Dispose()
    {
        _timer?.Dispose();
        foreach (Receiver receiver in _receivers.Values)
            Release(receiver);
    }

    private void Release(Receiver receiver)
    {
        if (receiver.Held is not { } held)
            return;
        receiver.Held = null;
        send(held);
    }

    // Not anew for each message: to set a timer wakes a thread, which costs nearly as much as the message.
    private void SetTimer()
    {
        if (Interlocked.Exchange(ref _isTimerSet, 1) != 0)
            return;
        _timer ??= time.CreateTimer(_ => TimeIsUp(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _timer.Change(HoldTime, Timeout.InfiniteTimeSpan);
    }

    private void TimeIsUp()
    {
        Interlocked.Exchange(ref _isTimerSet, 0);
        wake();
    }

    private sealed class Receiver
    {
        public Envelope? Held { get; set; }

        /// <summary>Of the last message that could wait, held or sent.</summary>
        public MessageType? Type { get; set; }

        /// <summary>When that was; null: the next one has followed it.</summary>
        public long? Since { get; set; }

        public int Series { get; set; }
    }
}
