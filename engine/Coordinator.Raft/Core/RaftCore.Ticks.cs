namespace Coordinator.Raft.Core;

/// <summary>The part of the Raft core that advances the election and heartbeat timers on each tick.</summary>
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
    /// Restarts the timers after an idle period in which no peer was expected to send messages. A follower must not
    /// treat that silence as a leader failure, and a leader must not assume that it still has a quorum.
    /// </summary>
    public void Wake()
    {
        // Discard the follower responses from before the idle period. Another leader may have been elected since then,
        // so this leader must confirm its quorum again (Raft §6).
        ForgetResponses();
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
    /// Makes the leader step down if no quorum has responded within an election timeout. A leader without a quorum
    /// cannot serve requests, and stepping down lets its clients move to another peer (Raft §6).
    /// </summary>
    private void CheckQuorum()
    {
        if (!_tracker.QuorumActive())
        {
            _trace?.Invoke($"{Id} steps down at term {Term}: no quorum has responded for {_election.Timeout} ticks");
            BecomeFollower(Term, PeerId.None);
        }

        ForgetResponses();
    }

    private void ForgetResponses()
    {
        for (int i = 0; i < _tracker.Peers.Count; i++)
        {
            _tracker.Peers.At(i).RecentActive &= _tracker.Peers.IdAt(i) == Id;
        }
    }
}
