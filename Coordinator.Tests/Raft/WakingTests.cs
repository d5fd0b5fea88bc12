using Coordinator.Raft;

namespace Coordinator.Tests.Raft;

/// <summary>Tests when a peer can go idle and how it resumes after an idle period without messages.</summary>
public sealed class WakingTests
{
    [Fact]
    public void Leader_is_idle_only_when_all_peers_have_the_whole_log_and_the_latest_commit_index()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        RawNode leader = group.Elect(1).Raft;
        Assert.True(leader.IsLeaderAtRest);
        Assert.False(group[2].Raft.IsLeaderAtRest);

        group.Isolate(3);
        leader.Propose(new byte[] { 1 });
        Assert.False(leader.IsLeaderAtRest);
        group.Settle();
        Assert.False(leader.IsLeaderAtRest);

        group.Heal();
        group.TickAll(3);
        Assert.True(leader.IsLeaderAtRest);
    }

    [Fact]
    public void Leader_with_a_pending_read_or_transfer_is_not_idle()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        RawNode leader = group.Elect(1).Raft;
        group.Isolate(1);
        leader.ReadIndex(new byte[] { 1 });
        group.Settle();
        Assert.False(leader.IsLeaderAtRest);

        group = new(3, o => o with { CheckQuorum = true });
        leader = group.Elect(1).Raft;
        group.Isolate(2);
        leader.TransferLeader(new PeerId(2));
        group.Settle();
        Assert.False(leader.IsLeaderAtRest);
    }

    [Fact]
    public void Leader_that_resumes_from_idle_gets_a_full_election_timeout_to_hear_from_a_quorum_again()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true });
        RawNode leader = group.Elect(1).Raft;
        for (int i = 0; i < 9; i++)
            group.TickAll(1);
        group.Isolate(1);
        leader.Wake();
        Assert.All(leader.GetStatus().Progress, progress => Assert.Equal(progress.Peer == leader.Id, progress.RecentActive));

        group[1].Tick(9);
        Assert.True(leader.IsLeader);
        group[1].Tick(1);
        Assert.False(leader.IsLeader);
    }

    [Fact]
    public void Follower_that_resumes_from_idle_waits_a_full_election_timeout_before_it_campaigns()
    {
        RaftGroup group = new(3, o => o with { CheckQuorum = true, PreVote = true });
        group.Elect(1);
        group[2].Raft.ElectionTimer.Override(10);
        group[2].Tick(9);
        group[2].Raft.Wake();
        group[2].Tick(9);
        Assert.Equal(RaftState.Follower, group[2].Raft.State);

        group[2].Tick(1);
        Assert.Equal(RaftState.PreCandidate, group[2].Raft.State);
    }

    [Fact]
    public void Leader_that_resumes_from_idle_sends_heartbeats_on_its_first_tick()
    {
        RaftGroup group = new(3, o => o with { HeartbeatTicks = 5 });
        RawNode leader = group.Elect(1).Raft;
        leader.Wake();
        leader.Tick();

        Assert.Equal(2, group[1].Work().Count(message => message.Type == MessageType.Heartbeat));
    }
}
