namespace Coordinator.Simulation.Engine;

/// <summary>
/// The time of an event. The sequence number breaks ties, so the order never depends on the heap's implementation.
/// </summary>
internal readonly record struct Moment(long TimeUs, long Sequence) : IComparable<Moment>
{
    public int CompareTo(Moment other)
    {
        int byTime = TimeUs.CompareTo(other.TimeUs);
        return byTime != 0 ? byTime : Sequence.CompareTo(other.Sequence);
    }

    public static bool operator <(Moment left, Moment right) => left.CompareTo(right) < 0;
    public static bool operator >(Moment left, Moment right) => left.CompareTo(right) > 0;
    public static bool operator <=(Moment left, Moment right) => left.CompareTo(right) <= 0;
    public static bool operator >=(Moment left, Moment right) => left.CompareTo(right) >= 0;
}
