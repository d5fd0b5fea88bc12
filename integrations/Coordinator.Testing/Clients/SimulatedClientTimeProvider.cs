namespace Coordinator.Testing.Clients;

/// <summary>The <see cref="TimeProvider"/> that application code uses on a simulated client machine.</summary>
/// <param name="ahead">The offset of the machine's wall clock from the test's time.</param>
internal sealed class SimulatedClientTimeProvider(SimulatedClientPlatform platform, TimeSpan ahead) : TimeProvider
{
    public override TimeZoneInfo LocalTimeZone => platform.LocalTimeZone;

    public override long TimestampFrequency => platform.TimestampFrequency;

    public override DateTimeOffset GetUtcNow() => platform.GetApplicationTime() + ahead;

    public override long GetTimestamp() => platform.GetApplicationTime().Ticks;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        platform.CreateTimer(callback, state, dueTime, period, isClients: false);
}
