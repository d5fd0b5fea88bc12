namespace Coordinator.Tests.Client;

/// <summary>
/// A time provider whose wall clock runs ahead of the system clock by an offset that the test controls. It uses system
/// timers.
/// </summary>
internal sealed class OffsetTimeProvider : TimeProvider
{
    private long _wallAheadTicks;

    public override DateTimeOffset GetUtcNow() => System.GetUtcNow().AddTicks(Interlocked.Read(ref _wallAheadTicks));

    public void JumpWall(TimeSpan by) => Interlocked.Add(ref _wallAheadTicks, by.Ticks);
}
