namespace Coordinator.Benchmarks.Matrix;

/// <summary>
/// The measured time in which the injected failure itself left no writable database. Both ends are in the seconds of a
/// <see cref="ClientProgressRecorder"/>.
/// </summary>
internal sealed record DatabaseOutage(double From, double To)
{
    /// <summary>The default session TTL without the client's drift margin.</summary>
    private const double SessionLifetime = 9.88;

    public double Seconds => To - From;

    /// <summary>Returns whether the outage was too long for a session that was lost at the given time.</summary>
    public bool Explains(double lostAt, bool isInApplication)
    {
        // The outage can begin just before the next keep-alive, which an instance's own client sends more often.
        double remaining = SessionLifetime - (SessionLifetime / (isInApplication ? 9 : 3));
        // Coordinator gets one second to reconnect, and servers get another second to elect a leader.
        double recovery = isInApplication ? 1 : 2;
        return Seconds + recovery > remaining && lostAt >= From && lostAt <= Math.Max(To, From + SessionLifetime) + recovery;
    }
}
