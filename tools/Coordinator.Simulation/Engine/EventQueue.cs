namespace Coordinator.Simulation.Engine;

/// <summary>The virtual clock, in microseconds, and the queue of future events.</summary>
/// <remarks>
/// Time never moves backward, and events with the same time run in the order in which they were scheduled. The number
/// of events per virtual second is limited, because peers that respond to each other endlessly would keep a run from
/// finishing.
/// </remarks>
internal sealed class EventQueue
{
    private const long MaxEventsPerSecond = 500_000;

    private readonly PriorityQueue<Action, EventTime> _events = new();
    private long _sequence;
    private long _second;
    private long _executedBefore;

    public long NowUs { get; private set; }

    public long Executed { get; private set; }

    public void After(long delayUs, Action action) => At(NowUs + Math.Max(0, delayUs), action);

    public void At(long timeUs, Action action) =>
        _events.Enqueue(action, new EventTime(Math.Max(NowUs, timeUs), _sequence++));

    /// <summary>
    /// Runs events until <paramref name="timeUs"/>, or until <paramref name="done"/> returns <see langword="true"/>.
    /// </summary>
    /// <returns>Whether <paramref name="done"/> ended the run.</returns>
    public bool RunUntil(long timeUs, Func<bool>? done = null)
    {
        while (_events.TryPeek(out _, out EventTime next) && next.TimeUs <= timeUs)
        {
            Action action = _events.Dequeue();
            NowUs = next.TimeUs;
            Executed++;
            RequireBounded();
            action();
            if (done is not null && done())
                return true;
        }
        NowUs = Math.Max(NowUs, timeUs);
        return false;
    }

    private void RequireBounded()
    {
        long second = NowUs / 1_000_000;
        if (second != _second)
            (_second, _executedBefore) = (second, Executed);
        if (Executed - _executedBefore > MaxEventsPerSecond)
            throw new InvariantViolationException("traffic is bounded", $"more than {MaxEventsPerSecond} events in second {second}");
    }
}
