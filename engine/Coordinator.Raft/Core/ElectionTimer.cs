namespace Coordinator.Raft.Core;

/// <summary>
/// Counts the ticks since an event that depends on the peer's role. A follower counts from the last message from its
/// leader. A candidate counts from the start of its election. A leader counts from its last quorum check.
/// </summary>
/// <remarks>
/// The randomized timeout is at least <see cref="Timeout"/> and less than twice that value, so candidates rarely
/// campaign at the same time (Raft §5.2).
/// </remarks>
internal sealed class ElectionTimer(int timeout, ulong seed)
{
    private SplitMix64 _random = new(seed);

    public int Timeout { get; } = timeout;

    public int Elapsed { get; private set; }

    public int Randomized { get; private set; } = timeout;

    /// <summary>
    /// Whether this peer has heard from the leader recently enough to assume that the leader has not changed.
    /// </summary>
    public bool WithinLease => Elapsed < Timeout;

    public bool IsExpired => Elapsed >= Randomized;

    public void Tick() => Elapsed++;

    public void Restart() => Elapsed = 0;

    /// <summary>Restarts the timer with a new random timeout.</summary>
    public void Redraw()
    {
        Elapsed = 0;
        Randomized = Timeout + _random.Next(Timeout);
    }

    /// <summary>Sets the randomized timeout, so that transcript tests are deterministic.</summary>
    public void Override(int randomized) => Randomized = randomized;
}
