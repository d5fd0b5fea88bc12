namespace Coordinator.Simulation.Engine;

/// <summary>
/// The time of an event. The sequence number breaks ties, so the order never depends on the heap's implementation.
/// </summary>
internal readonly record struct EventTime(long TimeUs, long Sequence) : IComparable<EventTime>
{
    public int CompareTo(EventTime other)
    {
        int byTime = TimeUs.CompareTo(other.TimeUs);
        return byTime != 0 ? byTime : Sequence.CompareTo(other.Sequence);
    }

    public static bool operator <(EventTime left, EventTime right) => left.CompareTo(right) < 0;
    public static bool operator >(EventTime left, EventTime right) => left.CompareTo(right) > 0;
    public static bool operator <=(EventTime left, EventTime right) => left.CompareTo(right) <= 0;
    public static bool operator >=(EventTime left, EventTime right) => left.CompareTo(right) >= 0;
}
