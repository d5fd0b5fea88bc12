using Coordinator.Raft;

namespace Coordinator.Tests.Raft;

/// <summary>
/// Tests the Raft features that prevent unnecessary elections (CheckQuorum, leader stickiness and PreVote), the
/// ForgetLeader call, and which peers are allowed to campaign.
/// </summary>
public sealed class QuorumAndPreVoteTests
{
    [Fact]
    public void A_leader_without_responses_from_a_quorum_steps_down_within_two_election_timeouts()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        GroupPeer leader = group.Elect(1);
        group.Isolate(1);

        leader.Tick(20);

        Assert.Equal(RaftState.Follower, leader.Raft.State);
        Assert.Equal(PeerId.None, leader.Raft.Leader);
    }

    [Fact]
    public void A_leader_with_responses_from_a_quorum_stays_leader()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        GroupPeer leader = group.Elect(1);
        group.Isolate(3);

        for (int i = 0; i < 100; i++)
        {
            leader.Tick(1);
            group.Settle();
        }

        Assert.True(leader.Raft.IsLeader);
    }

    [Fact]
    public void A_peer_with_an_active_leader_ignores_vote_requests()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        group.Elect(1);
        Term term = group[2].Raft.Term;

        group[3].Raft.Campaign();
        group.Settle();

        Assert.Equal(term, group[2].Raft.Term);
        Assert.Equal(new PeerId(1), group[2].Raft.Leader);
    }

    [Fact]
    public void A_peer_votes_again_after_its_leader_is_unresponsive_for_an_election_timeout()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        group.Elect(1);
        group.Isolate(1);

        group[2].Raft.ElectionTimer.Override(100);
        group[2].Tick(10);
        group[3].Raft.Campaign();
        group.Settle();

        Assert.True(group[3].Raft.IsLeader);
    }

    [Fact]
    public void A_peer_that_forgot_its_leader_votes_immediately()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        group.Elect(1);
        group.Isolate(1);

        group[2].Raft.ForgetLeader();
        group[3].Raft.ForgetLeader();
        group[3].Raft.Campaign();
        group.Settle();

        Assert.True(group[3].Raft.IsLeader);
    }

    [Fact]
    public void With_lease_based_reads_a_follower_does_not_forget_its_leader()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true, ReadOnlyOption = ReadOnlyOption.LeaseBased });
        group.Elect(1);

        group[2].Raft.ForgetLeader();

        Assert.Equal(new PeerId(1), group[2].Raft.Leader);
    }

    [Fact]
    public void ForgetLeader_has_no_effect_on_the_leader()
    {
        RaftGroup group = new(3);
        group.Elect(1).Raft.ForgetLeader();

        Assert.True(group[1].Raft.IsLeader);
        Assert.Equal(new PeerId(1), group[1].Raft.Leader);
    }

    [Fact]
    public void With_pre_vote_a_partitioned_peer_keeps_its_term_and_does_not_disrupt_the_group_on_return()
    {
        RaftGroup group = new(3, o => o with { PreVote = true, CheckQuorum = true });
        group.Elect(1);
        Term term = group[1].Raft.Term;
        group.Isolate(3);
        group.TickAll(100);
        Assert.Equal(RaftState.PreCandidate, group[3].Raft.State);
        Assert.Equal(term, group[3].Raft.Term);

        group.Heal();
        group.TickAll(30);

        Assert.True(group[1].Raft.IsLeader);
        Assert.Equal(term, group[3].Raft.Term);
        Assert.Equal(new PeerId(1), group[3].Raft.Leader);
    }

    [Fact]
    public void Without_pre_vote_a_peer_that_returns_with_a_higher_term_rejoins_through_an_election()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        group.Elect(1);
        group.Isolate(3);
        group.TickAll(100);
        Assert.True(group[3].Raft.Term > group[1].Raft.Term);

        group.Heal();
        group.TickAll(60);

        Assert.NotNull(group.Leader);
        Assert.All([1, 2, 3], id => Assert.Equal(group.Leader.Id, group[id].Raft.Leader));
    }

    [Fact]
    public void Granting_a_pre_vote_changes_neither_the_term_nor_the_vote()
    {
        RaftGroup group = new(3, o => o with { PreVote = true });
        Message PreVoteOf(int from) => new()
        {
            Type = MessageType.PreVote,
            From = new PeerId(from),
            To = new PeerId(1),
            Term = new Term(5),
        };

        group[1].Raft.Step(PreVoteOf(2));
        group[1].Raft.Step(PreVoteOf(3));
        IReadOnlyList<Message> responses = group[1].Work();

        Assert.Equal(2, responses.Count(m => m.Type == MessageType.PreVoteResp && !m.Reject && m.Term == new Term(5)));
        Assert.Equal(Term.Zero, group[1].Raft.Term);
        Assert.Equal(PeerId.None, group[1].Raft.Vote);
    }

    [Fact]
    public void With_pre_vote_a_group_elects_a_leader()
    {
        RaftGroup group = new(3, o => o with { PreVote = true, CheckQuorum = true });

        group.TickAll(30);

        Assert.NotNull(group.Leader);
        Assert.Contains(group.Sent, m => m.Type == MessageType.PreVote);
    }

    [Fact]
    public void A_learner_never_campaigns_but_votes()
    {
        RaftGroup group = new(2, learners: 1);
        group[3].Tick(100);
        Assert.Equal(RaftState.Follower, group[3].Raft.State);

        group[3].Raft.Step(new Message
        {
            Type = MessageType.Vote,
            From = new PeerId(1),
            To = new PeerId(3),
            Term = new Term(1),
        });

        Assert.False(group[3].Work().Single(m => m.Type == MessageType.VoteResp).Reject);
    }

    [Fact]
    public void A_peer_with_an_unapplied_membership_change_does_not_campaign()
    {
        RaftGroup group = new(3, o => o with { AsyncStorageWrites = true });
        RawNode raft = group[2].Raft;
        Entry change = new(
            new Term(1), 1, EntryType.ConfChangeV2, new ConfChange(ConfChangeType.RemoveNode, new PeerId(3)).Encode());
        raft.Step(new Message
        {
            Type = MessageType.App,
            From = new PeerId(1),
            To = new PeerId(2),
            Term = new Term(1),
            Entries = [change],
            Commit = 1,
        });

        raft.Campaign();

        Assert.Equal(RaftState.Follower, raft.State);
    }
}
