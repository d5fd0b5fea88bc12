using System.Text;
using Coordinator.Raft;

namespace Coordinator.Tests.Raft;

/// <summary>Tests linearizable reads (§8 of the Raft paper and §6.4 of the thesis).</summary>
public sealed class ReadIndexTests
{
    [Fact]
    public void A_leader_completes_a_read_at_its_commit_index_once_a_quorum_confirms_it()
    {
        RaftGroup group = new(3);
        GroupPeer leader = group.Elect(1);
        leader.Propose("x");
        group.Settle();

        Read(leader, "r");
        Assert.Empty(leader.Reads);
        group.Settle();

        Assert.Equal(("r", 2L), Single(leader));
    }

    [Fact]
    public void A_follower_forwards_a_read_to_the_leader_and_receives_the_result()
    {
        RaftGroup group = new(3);
        group.Elect(1).Propose("x");
        group.Settle();

        Read(group[2], "from 2");
        group.Settle();

        Assert.Equal(("from 2", 2L), Single(group[2]));
        Assert.Empty(group[1].Reads);
    }

    [Fact]
    public void A_partitioned_leader_completes_no_read()
    {
        RaftGroup group = new(3);
        GroupPeer old = group.Elect(1);
        group.Isolate(1);
        group.Elect(2).Propose("newer");
        group.Settle();

        Read(old, "r");
        group.Settle();

        Assert.Empty(old.Reads);
    }

    [Fact]
    public void Responses_to_heartbeats_sent_before_a_read_do_not_confirm_it()
    {
        RaftGroup group = new(3);
        GroupPeer leader = group.Elect(1);
        leader.Tick(1);
        Message[] early = [.. leader.Work().Where(m => m.Type == MessageType.Heartbeat)];
        Read(leader, "r");
        leader.Work();

        foreach (Message heartbeat in early)
        {
            GroupPeer follower = group[(int)heartbeat.To.Value];
            follower.Raft.Step(heartbeat);
            foreach (Message response in follower.Work())
            {
                leader.Raft.Step(response);
            }
        }

        Assert.Empty(leader.Reads);
        Assert.False(leader.Raft.HasReady && leader.Raft.Ready().ReadStates.Count > 0);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(1)]
    public void No_read_completes_before_the_first_commit_of_the_term(int voters)
    {
        RaftGroup group = new(voters, o => o with { AsyncStorageWrites = true });
        RawNode raft = group[1].Raft;
        raft.Campaign();
        Message vote = raft.Ready().Messages.Single(m => m.Type == MessageType.StorageAppend);
        raft.Step(vote.Responses[0]);
        if (voters > 1)
        {
            raft.Step(Respond(MessageType.VoteResp, 2, raft.Term));
        }

        Assert.True(raft.IsLeader);
        raft.ReadIndex("r"u8.ToArray());
        Ready ready = raft.Ready();
        Assert.Empty(ready.ReadStates);
        Assert.DoesNotContain(ready.Messages, m => m.Type == MessageType.Heartbeat);

        Message write = ready.Messages.Single(m => m.Type == MessageType.StorageAppend);
        raft.Step(write.Responses[0]);
        if (voters > 1)
        {
            raft.Step(Respond(MessageType.AppResp, 2, raft.Term) with { Index = 1 });
            Message beat = raft.Ready().Messages.First(m => m.Type == MessageType.Heartbeat);
            raft.Step(Respond(MessageType.HeartbeatResp, 2, raft.Term) with { Context = beat.Context });
        }

        Assert.Equal(1, Assert.Single(raft.Ready().ReadStates).Index);
    }

    [Fact]
    public void One_round_of_heartbeats_confirms_all_pending_reads()
    {
        RaftGroup group = new(5);
        GroupPeer leader = group.Elect(1);
        group.Lose = m => m.Type == MessageType.Heartbeat;
        Read(leader, "a");
        Read(leader, "b");
        group.Settle();
        Assert.Empty(leader.Reads);

        group.Heal();
        Read(leader, "c");
        group.Settle();

        Assert.Equal(["a", "b", "c"], leader.Reads.Select(Context));
    }

    [Fact]
    public void A_read_whose_heartbeats_were_lost_is_confirmed_by_the_next_round_of_heartbeats()
    {
        RaftGroup group = new(3);
        GroupPeer leader = group.Elect(1);
        group.Lose = m => m.Type == MessageType.Heartbeat;
        Read(leader, "r");
        group.Settle();

        group.Heal();
        group.TickAll(1);

        Assert.Equal("r", Single(leader).Context);
    }

    [Fact]
    public void A_read_without_a_leader_is_dropped()
    {
        RaftGroup group = new(3);
        Read(group[1], "r");

        Assert.False(group[1].Raft.HasReady);
    }

    [Fact]
    public void With_a_lease_a_leader_completes_a_read_immediately()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true, ReadOnlyOption = ReadOnlyOption.LeaseBased });
        GroupPeer leader = group.Elect(1);
        group.Isolate(1);

        Read(leader, "r");
        leader.Work();

        Assert.Equal(("r", 1L), Single(leader));
    }

    [Fact]
    public void A_removed_leader_does_not_confirm_reads_without_the_remaining_voter()
    {
        RaftGroup group = new(2, o => o with { StepDownOnRemoval = false });
        GroupPeer leader = group.Elect(1);
        leader.Raft.ProposeConfChange(new ConfChange(ConfChangeType.RemoveNode, leader.Id));
        group.Settle();
        Assert.True(leader.Raft.IsLeader);
        group.Isolate(1);

        Read(leader, "r");
        group.Settle();

        Assert.Empty(leader.Reads);
    }

    [Fact]
    public void A_leader_that_becomes_the_only_voter_completes_pending_reads_and_can_become_idle()
    {
        RaftGroup group = new(2);
        GroupPeer leader = group.Elect(1);
        group.Lose = message => message.Type == MessageType.HeartbeatResp;
        Read(leader, "r");
        group.Settle();
        Assert.Empty(leader.Reads);

        leader.Raft.ProposeConfChange(new ConfChange(ConfChangeType.RemoveNode, new PeerId(2)));
        group.Settle();

        Assert.Equal(("r", 1L), Single(leader));
        Assert.True(leader.Raft.IsLeaderAtRest);
    }

    [Fact]
    public void Pending_reads_are_dropped_when_leadership_is_lost()
    {
        RaftGroup group = new(3);
        GroupPeer old = group.Elect(1);
        group.Isolate(1);
        Read(old, "r");
        group.Settle();
        group.Elect(2);
        group.Heal();
        group.TickAll(1);

        group.Elect(1);
        group.TickAll(2);

        Assert.Empty(old.Reads);
    }

    [Fact]
    public void Confirmations_from_an_earlier_term_do_not_confirm_new_reads()
    {
        RaftGroup group = new(3);
        GroupPeer leader = group.Elect(1);
        Read(leader, "a");
        Read(leader, "b");
        group.Settle();
        group.Elect(2);
        group.Elect(1);
        leader.Reads.Clear();
        group.Isolate(1);

        Read(leader, "c");
        group.Settle();

        Assert.Empty(leader.Reads);
    }

    private static void Read(GroupPeer peer, string context) => peer.Raft.ReadIndex(Encoding.UTF8.GetBytes(context));

    private static (string Context, long Index) Single(GroupPeer peer)
    {
        ReadState read = Assert.Single(peer.Reads);
        return (Context(read), read.Index);
    }

    private static string Context(ReadState read) => Encoding.UTF8.GetString(read.Context.Span);

    private static Message Respond(MessageType type, int from, Term term) =>
        new() { Type = type, From = new PeerId(from), To = new PeerId(1), Term = term };
}
