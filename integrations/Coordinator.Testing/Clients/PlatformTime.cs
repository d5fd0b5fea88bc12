namespace Coordinator.Testing.Clients;

/// <summary>The time of a test platform as application code sees it.</summary>
/// <param name="ahead">The offset of its wall clock from the true time.</param>
internal sealed class PlatformTime(TestPlatform platform, TimeSpan ahead) : TimeProvider
{
    public override TimeZoneInfo LocalTimeZone => platform.LocalTimeZone;

    public override long TimestampFrequency => platform.TimestampFrequency;

    public override DateTimeOffset GetUtcNow() => platform.GetApplicationTime() + ahead;

    public override long GetTimestamp() => platform.GetApplicationTime().Ticks;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        platform.CreateTimer(callback, state, dueTime, period, isClients: false);
}
