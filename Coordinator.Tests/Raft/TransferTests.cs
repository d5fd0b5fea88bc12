using Coordinator.Raft;

namespace Coordinator.Tests.Raft;

/// <summary>Tests leadership transfer (Raft thesis §3.10).</summary>
public sealed class TransferTests
{
    private static readonly PeerId Three = new(3);

    [Fact]
    public void Leadership_transfers_to_an_up_to_date_peer()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true, PreVote = true });
        GroupPeer leader = group.Elect(1);

        leader.Raft.TransferLeader(Three);
        group.Settle();

        Assert.True(group[3].Raft.IsLeader);
        Assert.Equal(Three, leader.Raft.Leader);
        Assert.DoesNotContain(group.Sent, m => m.Type == MessageType.PreVote && m.From == Three);
    }

    [Fact]
    public void Lagging_peer_catches_up_before_the_transfer()
    {
        RaftGroup group = new(3);
        GroupPeer leader = group.Elect(1);
        group.Isolate(3);
        leader.Propose("x");
        group.Settle();
        group.Heal();
        leader.Tick(1);

        leader.Raft.TransferLeader(Three);
        group.Settle();

        Assert.True(group[3].Raft.IsLeader);
        Assert.Equal("x", group[3].AppliedText);
    }

    [Fact]
    public void Peer_that_needs_a_snapshot_catches_up_before_the_transfer()
    {
        RaftGroup group = new(3);
        GroupPeer leader = group.Elect(1);
        group.Isolate(3);
        leader.Propose("x");
        leader.Propose("y");
        group.Settle();
        leader.Storage.CreateSnapshot(3, leader.Members, default);
        leader.Storage.Compact(3);
        group.Heal();

        leader.Raft.TransferLeader(Three);
        group.TickAll(1);

        Assert.True(group[3].Raft.IsLeader);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(9)]
    [InlineData(4)]
    public void Transfer_to_the_leader_an_unknown_peer_or_a_learner_is_ignored(int to)
    {
        RaftGroup group = new(3, learners: 1);
        GroupPeer leader = group.Elect(1);

        leader.Raft.TransferLeader(new PeerId(to));
        group.Settle();

        Assert.True(leader.Raft.IsLeader);
        Assert.Equal(PeerId.None, leader.Raft.LeadTransferee);
        Assert.Equal(ProposalResult.Appended, leader.Propose("x"));
    }

    [Fact]
    public void Follower_forwards_a_transfer_request_to_the_leader()
    {
        RaftGroup group = new(3);
        group.Elect(1);

        group[2].Raft.TransferLeader(Three);
        group.Settle();

        Assert.True(group[3].Raft.IsLeader);
    }

    [Fact]
    public void Proposals_are_rejected_during_a_transfer()
    {
        RaftGroup group = WithTransferUnderWay(out GroupPeer leader);

        Assert.Equal(ProposalResult.Transferring, leader.Propose("x"));
        Assert.Equal(ProposalResult.Forwarded, group[2].Propose("x"));
        group.Settle();
        Assert.Equal("", leader.AppliedText);
    }

    [Fact]
    public void Transfer_is_aborted_after_an_election_timeout()
    {
        RaftGroup group = WithTransferUnderWay(out GroupPeer leader);

        for (int i = 0; i < 10; i++)
        {
            leader.Tick(1);
            group.Settle();
        }

        Assert.True(leader.Raft.IsLeader);
        Assert.Equal(PeerId.None, leader.Raft.LeadTransferee);
        Assert.Equal(ProposalResult.Appended, leader.Propose("x"));
    }

    [Fact]
    public void Second_request_for_the_same_peer_does_not_extend_the_transfer()
    {
        RaftGroup group = WithTransferUnderWay(out GroupPeer leader);
        leader.Tick(9);

        leader.Raft.TransferLeader(Three);
        leader.Tick(1);

        Assert.Equal(PeerId.None, leader.Raft.LeadTransferee);
        Assert.NotNull(group.Leader);
    }

    [Fact]
    public void Transfer_request_for_another_peer_replaces_the_pending_transfer()
    {
        RaftGroup group = WithTransferUnderWay(out GroupPeer leader);

        leader.Raft.TransferLeader(new PeerId(2));
        group.Settle();

        Assert.True(group[2].Raft.IsLeader);
    }

    [Fact]
    public void Transfer_request_that_targets_the_leader_itself_aborts_the_pending_transfer()
    {
        WithTransferUnderWay(out GroupPeer leader);

        leader.Raft.TransferLeader(leader.Id);

        Assert.Equal(PeerId.None, leader.Raft.LeadTransferee);
    }

    [Fact]
    public void Transfer_is_aborted_when_its_target_is_removed()
    {
        RaftGroup group = WithTransferUnderWay(out GroupPeer leader);

        leader.Raft.ApplyConfChange(new ConfChange(ConfChangeType.RemoveNode, Three).ToV2());

        Assert.Equal(PeerId.None, leader.Raft.LeadTransferee);
        Assert.Equal([1, 2], leader.Raft.Configuration.Voters.Incoming.Select(id => id.Value));
        Assert.NotNull(group.Leader);
    }

    [Fact]
    public void Leader_aborts_the_transfer_when_it_sees_a_higher_term()
    {
        WithTransferUnderWay(out GroupPeer leader);

        leader.Raft.Step(new Message
        {
            Type = MessageType.Heartbeat,
            From = new PeerId(2),
            To = leader.Id,
            Term = leader.Raft.Term.Next,
        });

        Assert.Equal(PeerId.None, leader.Raft.LeadTransferee);
    }

    private static RaftGroup WithTransferUnderWay(out GroupPeer leader)
    {
        RaftGroup group = new(3);
        leader = group.Elect(1);
        group.Isolate(3);
        leader.Raft.TransferLeader(Three);
        group.Settle();
        Assert.Equal(Three, leader.Raft.LeadTransferee);
        return group;
    }
}
