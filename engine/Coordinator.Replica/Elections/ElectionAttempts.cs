using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// When this replica begins an election that Raft's own time-out would begin at another moment: at once, again soon, or later.
/// </summary>
internal sealed class ElectionAttempts(ReplicaContext replica)
{
    private const int TicksBetweenAsks = 2;
    private const int TicksAsking = 4 * TicksBetweenAsks;

    private long _leftUntilUs;
    private int _ticksAsking;

    /// <summary>It was asked for while the replica compared its storage.</summary>
    public bool IsPutOff { get; private set; }

    /// <summary>Now, if this replica takes part.</summary>
    public void Campaign()
    {
        _leftUntilUs = 0;
        IsPutOff = replica.Service == ServiceState.Comparing;
        if (replica.Service == ServiceState.Running)
            replica.Raft.Campaign();
    }

    /// <summary>For so long another replica is left to begin: this one votes, and asks for votes only if it is told to.</summary>
    public void Leave(long forUs) => _leftUntilUs = replica.NowUs + forUs;

    /// <summary>Raft's tick, unless that would bring an election nearer which is left to another.</summary>
    public void Tick()
    {
        if (!IsLeft())
            replica.Raft.Tick();
        AskAgain();
    }

    /// <summary>Without a leader a tick does nothing but bring the election nearer.</summary>
    private bool IsLeft()
    {
        if (replica.NowUs >= _leftUntilUs || !replica.Raft.Leader.IsNone || replica.Raft.Term != replica.Stored.HardState.Term)
            _leftUntilUs = 0;
        return _leftUntilUs != 0;
    }

    /// <summary>
    /// Others refuse a pre-vote while they trust the leader, whom they may have heard a moment later than this replica. So it is asked
    /// for again a few times, which disturbs nobody, before another election time-out passes.
    /// </summary>
    private void AskAgain()
    {
        if (replica.Raft.State != RaftState.PreCandidate)
            _ticksAsking = 0;
        else if (++_ticksAsking <= TicksAsking && _ticksAsking % TicksBetweenAsks == 0)
            replica.Raft.Campaign();
    }
}
