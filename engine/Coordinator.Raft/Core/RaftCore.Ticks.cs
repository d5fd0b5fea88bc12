namespace Coordinator.Raft.Core;

/// <summary>Timers, measured in ticks.</summary>
internal sealed partial class RaftCore
{
    private int _heartbeatElapsed;

    public void Tick()
    {
        if (State == RaftState.Leader)
        {
            TickLeader();
        }
        else
        {
            TickOther();
        }
    }

    /// <summary>
    /// Resumes after an idle period in which no peer was expected to send messages. That period is evidence neither of
    /// a failed leader nor of an active quorum.
    /// </summary>
    public void Wake()
    {
        // Earlier responses may be very old. Another leader may have been elected since, and this leader must find out
        // (Raft §6).
        ForgetAnswers();
        _heartbeatElapsed = _options.HeartbeatTicks;
        _election.Restart();
    }

    private void TickOther()
    {
        _election.Tick();
        if (IsPromotable && _election.IsExpired)
        {
            _election.Restart();
            Hup(_options.PreVote ? CampaignKind.PreElection : CampaignKind.Election);
        }
    }

    private void TickLeader()
    {
        _heartbeatElapsed++;
        _election.Tick();
        if (!_election.WithinLease)
        {
            _election.Restart();
            if (_options.CheckQuorum)
            {
                CheckQuorum();
            }

            // A transfer that takes longer than an election timeout has failed, so remain the leader (thesis §3.10).
            LeadTransferee = PeerId.None;
            LeaveJointIfDue();
        }

        if (State == RaftState.Leader && _heartbeatElapsed >= _options.HeartbeatTicks)
        {
            _heartbeatElapsed = 0;
            BroadcastHeartbeat();
        }
    }

    /// <summary>
    /// Steps down if no quorum has responded. Such a leader cannot serve requests, and stepping down lets its clients
    /// move to another peer (Raft §6).
    /// </summary>
    private void CheckQuorum()
    {
        if (!_tracker.QuorumActive())
        {
            _trace?.Invoke($"{Id} steps down at term {Term}: no quorum has responded for {_election.Timeout} ticks");
            BecomeFollower(Term, PeerId.None);
        }

        ForgetAnswers();
    }

    private void ForgetAnswers()
    {
        for (int i = 0; i < _tracker.Peers.Count; i++)
        {
            _tracker.Peers.At(i).RecentActive &= _tracker.Peers.IdAt(i) == Id;
        }
    }
}
