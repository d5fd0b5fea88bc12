namespace Coordinator.Replica;

/// <summary>
/// For people: when a restored group grants again, by the clock of the leader's silo. About the same time is told as the same one, since
/// each change of a status is told to all silos.
/// </summary>
internal sealed class HoldBackEnd(ReplicaContext replica, LogTime time)
{
    private const long AboutMs = 60_000;

    private long _toldMs;

    /// <returns>0: it grants, or another replica leads.</returns>
    public long ToUnixMs()
    {
        long untilUs = replica.State.HeldBackUntilUs;
        if (untilUs == 0 || !time.IsRunning)
            return _toldMs = 0;
        long endsMs = replica.UnixMs + Math.Max(0, untilUs - time.StampUs) / 1000;
        return Math.Abs(endsMs - _toldMs) < AboutMs ? _toldMs : (_toldMs = endsMs);
    }
}
