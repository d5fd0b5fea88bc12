using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Network;

/// <summary>
/// Delivers messages between network nodes (places). Nodes are numbered from 0, with peers before clients. The network
/// can lose, duplicate, delay and reorder messages, but never invents or modifies a message. One direction of a link
/// can also be "cut", which drops its messages, or "clogged", which delays them.
/// </summary>
internal sealed class SimulatedNetwork(int places, EventQueue events, Prng random, CoverageCounter happenings)
{
    private readonly long[] _cutUntilUs = new long[places * places];
    private readonly long[] _cloggedUntilUs = new long[places * places];
    private readonly long[] _rejectedUntilUs = new long[places * places];
    private readonly long[] _lastArrivalUs = new long[places * places];

    public int Places { get; } = places;

    public NetworkFaultProfile Faults { get; set; } = new();

    /// <summary>Drops all messages in one direction for a duration. Cuts of the same link can overlap.</summary>
    public void Cut(int from, int to, long durationUs)
    {
        int link = LinkOf(from, to);
        _cutUntilUs[link] = Math.Max(_cutUntilUs[link], events.NowUs + durationUs);
    }

    public void Clog(int from, int to, long durationUs) =>
        _cloggedUntilUs[LinkOf(from, to)] = events.NowUs + durationUs;

    /// <summary>
    /// Makes connection attempts between two places fail immediately in both directions. Existing client connections
    /// are unaffected.
    /// </summary>
    public void Reject(int one, int other, long durationUs) =>
        _rejectedUntilUs[LinkOf(one, other)] = _rejectedUntilUs[LinkOf(other, one)] = events.NowUs + durationUs;

    public bool IsRejected(int one, int other) => events.NowUs < _rejectedUntilUs[LinkOf(one, other)];

    public void Heal()
    {
        Array.Clear(_rejectedUntilUs);
        Array.Clear(_cutUntilUs);
        Array.Clear(_cloggedUntilUs);
    }

    /// <summary>Sends a message. Returns <see langword="false"/> if the message is known to be lost.</summary>
    /// <param name="mayRepeat">
    /// Whether the message can be duplicated. Pass <see langword="false"/> for a client connection, because a stream
    /// can be cut off but never duplicates data.
    /// </param>
    public bool Send(int from, int to, Action deliver, bool mayRepeat = true)
    {
        int link = LinkOf(from, to);
        if (IsRejected(from, to))
        {
            happenings.Count(CoverageEvent.ConnectionRefused);
            return false;
        }
        if (random.Chance(Faults.LossChance))
        {
            happenings.Count(CoverageEvent.MessageLost);
            return false;
        }
        Deliver(link, deliver);
        if (random.Chance(Faults.DuplicationChance) && mayRepeat)
        {
            happenings.Count(CoverageEvent.MessageDuplicated);
            Deliver(link, deliver);
        }
        return true;
    }

    /// <summary>
    /// Sends a message on a stream. The message arrives once and in order unless the stream breaks. Injected link
    /// faults that drop or delay messages also affect the stream.
    /// </summary>
    public void SendInOrder(int from, int to, ref long lastArrivalUs, Action deliver, Action broken)
    {
        int link = LinkOf(from, to);
        // A stream retransmits lost data, so a loss appears as a delay and occasionally as a broken connection.
        bool isLost = random.Chance(Faults.LossChance);
        long delayUs = random.Between(Faults.DelayMinUs, Faults.DelayMaxUs) + (isLost ? random.Between(20_000, 400_000) : 0);
        if (random.Chance(Faults.StragglerChance))
            delayUs += random.Skewed(0, Faults.StragglerMaxUs);
        bool breaks = isLost && random.Chance(0.2);
        // Deliver a connection failure in order with the data, so that data sent after the failure never arrives.
        lastArrivalUs = Math.Max(Math.Max(lastArrivalUs + 1, events.NowUs + delayUs), _cloggedUntilUs[link]);
        events.At(lastArrivalUs, () =>
        {
            if (breaks || IsCut(link))
                broken();
            else
                deliver();
        });
    }

    private void Deliver(int link, Action deliver)
    {
        long delayUs = random.Chance(Faults.StragglerChance)
            ? random.Skewed(Faults.DelayMaxUs, Faults.StragglerMaxUs)
            : random.Between(Faults.DelayMinUs, Faults.DelayMaxUs);
        long arrivalUs = events.NowUs + delayUs;
        if (arrivalUs < _cloggedUntilUs[link])
        {
            happenings.Count(CoverageEvent.MessageClogged);
            arrivalUs = _cloggedUntilUs[link] + random.Below(1_000);
        }
        if (arrivalUs < _lastArrivalUs[link])
            happenings.Count(CoverageEvent.MessageReordered);
        _lastArrivalUs[link] = Math.Max(_lastArrivalUs[link], arrivalUs);
        events.At(arrivalUs, () => Arrive(link, deliver));
    }

    /// <summary>
    /// Delivers a message unless the link is cut. A cut also drops the messages that were already in flight.
    /// </summary>
    private void Arrive(int link, Action deliver)
    {
        if (IsCut(link))
            happenings.Count(CoverageEvent.MessageCut);
        else
            deliver();
    }

    /// <summary>Returns whether traffic between two places is currently blocked in either direction.</summary>
    public bool IsBlocked(int one, int other) => IsRejected(one, other) || IsBlocked(LinkOf(one, other)) || IsBlocked(LinkOf(other, one));

    private bool IsBlocked(int link) => IsCut(link) || events.NowUs < _cloggedUntilUs[link];

    private bool IsCut(int link) => events.NowUs < _cutUntilUs[link];

    private int LinkOf(int from, int to) => (from * Places) + to;
}
