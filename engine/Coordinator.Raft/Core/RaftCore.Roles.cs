using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Core;

/// <summary>Role transitions (Raft figure 4).</summary>
internal sealed partial class RaftCore
{
    private void BecomeFollower(Term term, PeerId leader)
    {
        Reset(term);
        Leader = leader;
        State = RaftState.Follower;
        _trace?.Invoke($"{Id} is a follower of {leader} at term {term}");
    }

    private void BecomePreCandidate()
    {
        Invariant.Require(State != RaftState.Leader, $"{Id} is the leader at term {Term} and cannot become a pre-candidate");
        // The term and the vote do not change, because a pre-vote makes no promise.
        _tracker.ResetVotes();
        Leader = PeerId.None;
        State = RaftState.PreCandidate;
        _trace?.Invoke($"{Id} is a pre-candidate at term {Term}");
    }

    private void BecomeCandidate()
    {
        Invariant.Require(State != RaftState.Leader, $"{Id} is the leader at term {Term} and cannot become a candidate");
        Reset(Term.Next);
        Vote = Id;
        State = RaftState.Candidate;
        _trace?.Invoke($"{Id} is a candidate at term {Term}");
    }

    private void BecomeLeader()
    {
        Invariant.Require(State == RaftState.Candidate, $"{Id} is {State} at term {Term} and cannot become the leader");
        Reset(Term);
        Leader = Id;
        State = RaftState.Leader;
        FollowerProgress own = _tracker.Peers.Find(Id)!;
        own.BecomeReplicate();
        own.RecentActive = true;
        // The log tail may contain a membership change. Waiting until the whole tail is applied is cheaper than
        // scanning it.
        _pendingConfIndex = Log.LastIndex;
        _trace?.Invoke($"{Id} is the leader at term {Term}");
        // Append an empty entry. A new leader needs an entry of its own term to commit the entries of earlier terms
        // (Raft §5.4.2) and to learn the commit index (§8).
        AppendOwn(EntryType.Normal, data: default, stamp: 0);
        AcknowledgeOwnAppend();
    }

    private void Reset(Term term)
    {
        Invariant.Require(term >= Term, $"{Id} cannot lower its term from {Term} to {term}");
        if (Term != term)
        {
            Term = term;
            Vote = PeerId.None;
        }

        Leader = PeerId.None;
        _election.Redraw();
        _heartbeatElapsed = 0;
        LeadTransferee = PeerId.None;
        _tracker.Reset(Id, Log.LastIndex);
        _pendingConfIndex = 0;
        _uncommitted.Reset();
        _reads.Clear();
        _readsBeforeFirstCommit.Clear();
    }
}
