namespace Coordinator.Tests.Linearizability;

/// <summary>A clock with microsecond resolution that advances only when the test advances it.</summary>
internal sealed class ManualTime : TimeProvider
{
    private long nowUs;

    public override long TimestampFrequency => 1_000_000;

    public override long GetTimestamp() => nowUs;

    public void Advance(long us) => nowUs += us;
}
