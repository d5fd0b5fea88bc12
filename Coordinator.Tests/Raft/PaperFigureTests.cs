using Coordinator.Raft;

namespace Coordinator.Tests.Raft;

/// <summary>Reproduces Figures 7 and 8 of the Raft paper.</summary>
public sealed class PaperFigureTests
{
    private static readonly long[] Figure7Leader = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];

    [Theory]
    [InlineData("a: an entry is missing", new long[] { 1, 1, 1, 4, 4, 5, 5, 6, 6 })]
    [InlineData("b: many are missing", new long[] { 1, 1, 1, 4 })]
    [InlineData("c: one too many", new long[] { 1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6 })]
    [InlineData("d: two too many of a later term", new long[] { 1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7 })]
    [InlineData("e: missing and too many", new long[] { 1, 1, 1, 4, 4, 4, 4 })]
    [InlineData("f: leader of terms 2 and 3, which committed nothing", new long[] { 1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3 })]
    public void Figure_7_the_leader_of_term_8_makes_every_followers_log_match_its_own(string which, long[] follower)
    {
        // The third peer forms a quorum with the leader, regardless of the follower's vote.
        RaftGroup group = RaftGroup.WithLogs([Figure7Leader, follower, Figure7Leader]);
        SetAll(group, 3, new HardState(new Term(7), PeerId.None, 0));

        group.Elect(1);

        Assert.Equal(new Term(8), group[1].Raft.Term);
        Assert.True("1 1 1 4 4 5 5 6 6 6 8" == group[2].LogTerms, $"{which}: {group[2].LogTerms}");
        Assert.Equal(11, group[2].Raft.CommitIndex);
    }

    [Fact]
    public void Figure_8d_an_entry_of_an_older_term_can_be_overwritten_even_if_a_majority_has_it()
    {
        RaftGroup group = Figure8UpToC();

        group.Heal();
        group.Isolate(1);
        // S2 and S3 have already voted in term 4. In term 5, they and S4 vote for S5, whose last term (3) is higher
        // than theirs (2).
        group[5].Raft.Campaign();
        group.Settle();
        group.Elect(5);

        Assert.All([2, 3, 4, 5], id => Assert.Equal("1 3 5", group[id].LogTerms));
    }

    [Fact]
    public void Figure_8e_committing_an_entry_of_the_leaders_own_term_makes_all_earlier_entries_safe()
    {
        RaftGroup group = Figure8UpToC();

        group.Heal();
        group.Isolate(4);
        group.Isolate(5);
        group.TickAll(1);
        Assert.Equal(3, group[1].Raft.CommitIndex);

        group.Heal();
        group.Isolate(1);
        for (int attempt = 0; attempt < 3; attempt++)
        {
            group[5].Raft.Campaign();
            group.Settle();
        }

        Assert.False(group[5].Raft.IsLeader);
        Assert.Equal("1 2 4", group[2].LogTerms);
        Assert.Equal("1 2 4", group[3].LogTerms);
    }

    /// <summary>
    /// Builds Figure 8 up to step (c). (a) S1 leads term 2 and replicates its entry only to S2. (b) S5 leads term 3 and
    /// replicates its entry to no other peer. (c) S1 leads term 4 and replicates the term 2 entry to S3, so that a
    /// majority has it, but it does not replicate its own term 4 entry.
    /// </summary>
    private static RaftGroup Figure8UpToC()
    {
        RaftGroup group = RaftGroup.WithLogs(
            [[1, 2], [1, 2], [1], [1], [1, 3]], o => o with { MaxMessageBytes = 0 });
        SetAll(group, 5, new HardState(new Term(3), PeerId.None, 1));
        group.Isolate(5);
        group.Cut(1, 4);
        group.Lose = m => m.Entries.Count == 1
            && m.Entries[0].Term == new Term(4)
            && group[(int)m.To.Value].Raft.LastIndex == 2;
        group.Elect(1);
        // S2 acknowledges the term 2 entry that it has had since step (a).
        group[1].Raft.Step(new Message
        {
            Type = MessageType.AppResp,
            From = new PeerId(2),
            To = new PeerId(1),
            Term = new Term(4),
            Index = 2,
        });
        group.Settle();

        Assert.Equal(["1 2 4", "1 2", "1 2", "1", "1 3"], Enumerable.Range(1, 5).Select(id => group[id].LogTerms));
        Assert.Equal(2, group[1].ProgressOf(2).Match);
        Assert.Equal(2, group[1].ProgressOf(3).Match);
        // The entry is on a majority but belongs to an older term, so it is not committed by counting replicas
        // (§5.4.2).
        Assert.Equal(1, group[1].Raft.CommitIndex);
        return group;
    }

    private static void SetAll(RaftGroup group, int peers, HardState state)
    {
        for (int id = 1; id <= peers; id++)
        {
            group[id].Storage.SetHardState(state);
            group[id].Restart();
        }
    }
}
