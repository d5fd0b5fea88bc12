namespace Coordinator.Client.Machine;

/// <summary>
/// The current time of the client's state machine, taken from the timestamps of its inputs. Invariant: the monotonic
/// time never decreases, even if readings arrive out of order.
/// </summary>
internal sealed class MachineClock(MachineOptions options, ClientInstant now)
{
    private TimeSpan _wallAhead;

    // The time for which the next timer tick was requested, and the last time that a tick was late, which indicates
    // that the client was paused.
    private TimeSpan _tickDue = TimeSpan.MaxValue;
    private TimeSpan _inTimeSince = TimeSpan.MinValue;

    public ClientInstant Now { get; private set; } = now;

    public TimeSpan Monotonic => Now.Monotonic;

    /// <summary>
    /// The time at which deadlines are next checked against the wall clock. Until then, they are checked only against
    /// the monotonic clock.
    /// </summary>
    public TimeSpan WallCheckDue { get; private set; } = TimeSpan.MinValue;

    /// <summary>
    /// The time until which the client might still be reading data that arrived while it was paused or starved of CPU.
    /// The server is not considered unresponsive before then.
    /// </summary>
    public TimeSpan ListeningEnd =>
        _inTimeSince == TimeSpan.MinValue ? TimeSpan.MinValue : _inTimeSince + options.MaxSilence;

    public void Advance(ClientInstant now)
    {
        TimeSpan monotonic = Later(now.Monotonic, Monotonic);
        Now = now with { Monotonic = monotonic };
        if (_tickDue != TimeSpan.MaxValue && monotonic - _tickDue > options.MaxLate)
            _inTimeSince = monotonic;
        _tickDue = TimeSpan.MaxValue;
    }

    /// <summary>Records the time at which the next tick is requested.</summary>
    public TimeSpan AskForTick(TimeSpan due) => _tickDue = due;

    /// <summary>
    /// Decides whether to check deadlines against the wall clock, on which they can expire earlier than on the
    /// monotonic clock. The check runs periodically and whenever the two clocks diverge. Checking on every frame would
    /// be too expensive for a client with thousands of leases.
    /// </summary>
    /// <returns>Whether to check now. If so, the next check is scheduled.</returns>
    public bool BeginWallCheck()
    {
        TimeSpan ahead = Now.Wall - Monotonic;
        if (Monotonic < WallCheckDue && (ahead - _wallAhead).Duration() < MachineOptions.MinWallJump)
            return false;
        _wallAhead = ahead;
        WallCheckDue = Monotonic + options.WallCheckInterval;
        return true;
    }

    public static TimeSpan Earlier(TimeSpan a, TimeSpan b) => a < b ? a : b;

    public static TimeSpan Later(TimeSpan a, TimeSpan b) => a > b ? a : b;
}
