namespace Coordinator.Tests.Server;

/// <summary>A clock that runs 100 times faster, so that periodic checks happen almost immediately.</summary>
/// <param name="only">
/// If set, only waits of exactly this duration are shortened. If <see langword="null"/>, all time runs faster.
/// </param>
internal sealed class AcceleratedTimeProvider(TimeSpan? only = null) : TimeProvider
{
    private const int SpeedFactor = 100;

    public override long GetTimestamp() => System.GetTimestamp() * (only is null ? SpeedFactor : 1);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        System.CreateTimer(callback, state, Sooner(dueTime), Sooner(period));

    private TimeSpan Sooner(TimeSpan time) => time == Timeout.InfiniteTimeSpan || time != (only ?? time) ? time : time / SpeedFactor;
}
