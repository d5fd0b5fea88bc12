using Coordinator.Simulation.Engine;

namespace Coordinator.Tests.Simulation;

public sealed class EngineTests
{
    [Fact]
    public void Events_that_are_due_at_the_same_time_run_in_scheduling_order()
    {
        var events = new EventQueue();
        var order = new List<int>();
        for (int i = 0; i < 100; i++)
        {
            int number = i;
            events.At(50, () => order.Add(number));
        }
        events.RunUntil(100);
        Assert.Equal(Enumerable.Range(0, 100), order);
        Assert.Equal(100, events.NowUs);
    }

    [Fact]
    public void Time_never_moves_backward()
    {
        var events = new EventQueue();
        long seen = -1;
        events.At(30, () => events.At(10, () => seen = events.NowUs));
        events.RunUntil(1000);
        Assert.Equal(30, seen);
    }

    [Fact]
    public void The_random_generator_produces_the_published_reference_sequence_of_its_algorithm()
    {
        // xoshiro256** with the state that splitmix64 derives from seed 0.
        var random = new Prng(0);
        Assert.Equal(0x99EC5F36CB75F2B4UL, random.Next());
        Assert.Equal(0xBF6E1F784956452AUL, random.Next());
    }

    [Fact]
    public void A_clock_runs_at_its_rate_stops_while_suspended_and_can_jump()
    {
        var events = new EventQueue();
        var clock = new NodeClock(events, rate: 1.5, offsetUs: 1_000);
        events.RunUntil(100);
        Assert.Equal(1_150, clock.NowUs);
        clock.Suspend();
        events.RunUntil(1_000);
        Assert.Equal(1_150, clock.NowUs);
        clock.Resume();
        events.RunUntil(1_100);
        Assert.Equal(1_300, clock.NowUs);
        clock.Jump(-500);
        Assert.Equal(800, clock.NowUs);
        clock.Jump(300);
        Assert.Equal(1_100, clock.NowUs);
        Assert.Equal(100, clock.RealDuration(150));
    }

    [Fact]
    public void A_disabled_trace_does_not_format_its_lines()
    {
        var events = new EventQueue();
        var trace = new Trace(events, output: null, hashed: false);
        int built = 0;
        trace.Add($"{Count()}");
        Assert.Equal(0, built);

        int Count() => ++built;
    }
}
