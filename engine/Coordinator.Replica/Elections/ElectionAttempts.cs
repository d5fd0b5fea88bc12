using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Adjusts when this replica starts an election, compared with Raft's own timeout. It can start one immediately, retry
/// early or wait longer.
/// </summary>
internal sealed class ElectionAttempts(ReplicaContext replica)
{
    private const int TicksBetweenAsks = 2;
    private const int TicksAsking = 4 * TicksBetweenAsks;

    private long _leftUntilUs;
    private int _ticksAsking;

    /// <summary>Whether an election was requested during the storage comparison and is still pending.</summary>
    public bool IsPutOff { get; private set; }

    /// <summary>Starts an election now if this replica is participating.</summary>
    public void Campaign()
    {
        _leftUntilUs = 0;
        IsPutOff = replica.Service == ServiceState.Comparing;
        if (replica.Service == ServiceState.Running)
            replica.Raft.Campaign();
    }

    /// <summary>
    /// Lets another replica start the election for the given time. This replica still votes, but campaigns only on
    /// request.
    /// </summary>
    public void Leave(long forUs) => _leftUntilUs = replica.NowUs + forUs;

    /// <summary>Ticks Raft, unless the election is currently left to another replica.</summary>
    public void Tick()
    {
        if (!IsLeft())
            replica.Raft.Tick();
        AskAgain();
    }

    /// <summary>
    /// Returns whether the election is still left to another replica. Without a leader, a tick only advances the
    /// election timer, so it can be skipped.
    /// </summary>
    private bool IsLeft()
    {
        if (replica.NowUs >= _leftUntilUs || !replica.Raft.Leader.IsNone || replica.Raft.Term != replica.Stored.HardState.Term)
            _leftUntilUs = 0;
        return _leftUntilUs != 0;
    }

    /// <summary>
    /// Repeats a pre-vote a few times before the next election timeout. Other peers reject a pre-vote while they trust
    /// the leader, and they may have heard from it slightly later than this replica. Repeating a pre-vote is harmless.
    /// </summary>
    private void AskAgain()
    {
        if (replica.Raft.State != RaftState.PreCandidate)
            _ticksAsking = 0;
        else if (++_ticksAsking <= TicksAsking && _ticksAsking % TicksBetweenAsks == 0)
            replica.Raft.Campaign();
    }
}
