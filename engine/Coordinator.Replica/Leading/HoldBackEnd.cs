namespace Coordinator.Replica;

/// <summary>
/// Computes, for display, when the grace period of a restored group ends by the clock of the leader's silo. Small
/// changes are suppressed, because every status change is sent to all silos.
/// </summary>
internal sealed class HoldBackEnd(ReplicaContext replica, LogTime time)
{
    private const long AboutMs = 60_000;

    private long _toldMs;

    /// <summary>
    /// Returns the end of the grace period, or 0 if there is no grace period or another replica is the leader.
    /// </summary>
    public long ToUnixMs()
    {
        long untilUs = replica.State.HeldBackUntilUs;
        if (untilUs == 0 || !time.IsRunning)
            return _toldMs = 0;
        long endsMs = replica.UnixMs + Math.Max(0, untilUs - time.StampUs) / 1000;
        return Math.Abs(endsMs - _toldMs) < AboutMs ? _toldMs : (_toldMs = endsMs);
    }
}
