using Coordinator.Peers.Loop;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Server.OrleansHosting;

/// <summary>Makes the periodic timers of a dedicated silo share the wake-ups of Coordinator's own polls.</summary>
/// <remarks>
/// By default, Orleans wakes the thread pool ten times a second to measure stalls. With the slower timer, Orleans
/// overstates a stall by up to 0.4 s. That error affects only a warning, because
/// <see cref="HeartbeatMembershipSetup"/> turns off Orleans' probes.
/// Invariant: a timer that fires only once, such as a timeout, is unchanged.
/// </remarks>
/// <param name="timers">The provider that creates the timers.</param>
internal sealed class OrleansTimerAligner(TimeProvider timers) : TimeProvider
{
    private static readonly TimeSpan MinPeriod = TimeSpan.FromMilliseconds(500);

    public static void AddTo(ISiloBuilder silo)
    {
        foreach (string key in (string[])[TimeProviderNames.Membership, TimeProviderNames.Messaging])
            silo.Services.AddKeyedSingleton<TimeProvider>(key, new OrleansTimerAligner(System));
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        if (period <= TimeSpan.Zero || dueTime != period)
            return timers.CreateTimer(callback, state, dueTime, period);

        TimeSpan slowed = period < MinPeriod ? MinPeriod : period;
        return timers.CreateTimer(callback, state, PollIntervalAligner.Align(slowed, timers), slowed);
    }
}
