using System.Diagnostics;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Peers;

/// <summary>Tests the election after voters restart while another voter is missing (safety rule 26).</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class RestartedMajorityTests(PostgresServer server) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(4);

    private readonly SilosInMemory _silos = new(server)
    {
        Configure = options => options with
        {
            Replica = options.Replica with { ElectionTicks = (int)(ElectionTimeout.TotalMicroseconds / options.Replica.TickUs) },
        },
    };

    public async Task InitializeAsync()
    {
        await _silos.StartAsync(SilosInMemory.Ids);
        await TestWaits.UntilAsync(
            () => SilosInMemory.Ids.All(silo => _silos[silo].Gateway is { IsReady: true } gateway && gateway.Host.HasStartedPeers()));
    }

    public Task DisposeAsync() => _silos.EndAsync();

    [Theory]
    [InlineData("a", "b")]
    [InlineData("b", "a")]
    public async Task The_election_does_not_wait_for_a_second_timeout_after_the_rollback_check(string behind, string ahead)
    {
        await _silos.StopAsync(behind);
        await SilosInMemory.ExecuteAsync(_silos[ahead].Gateway, new() { PutConfig = new() { Key = "key" } });
        await _silos.StopAsync(ahead, "c");

        await _silos.StartAsync(behind, ahead);

        await AssertPromptElectionAsync(restarted: ahead, winner: ahead);
    }

    [Fact]
    public async Task A_leader_that_steps_down_during_the_rollback_check_is_reelected_without_a_second_timeout()
    {
        string leader = SilosInMemory.Ids.Single(silo => _silos[silo].Gateway.Leader() is not null);
        string[] followers = [.. SilosInMemory.Ids.Where(silo => silo != leader)];
        // The restarted follower buffers heartbeats, but misses the write and cannot finish its check.
        _silos.Lose = (from, envelope) => from != leader || envelope.Message.Type == MessageType.App;
        Task write = _silos[leader].Gateway.ExecuteAsync(new() { PutConfig = new() { Key = "key" } }, CancellationToken.None);
        await _silos.StopAsync(followers);
        await _silos.StartAsync(followers[0]);
        await AwaitStatusAsync(leader, status => status.Role != RaftState.Leader, "the loss of the quorum");

        _silos.Lose = (_, _) => false;

        await AssertPromptElectionAsync(restarted: followers[0], winner: leader);
        await write;
    }

    private async Task AssertPromptElectionAsync(string restarted, string winner)
    {
        await AwaitStatusAsync(restarted, status => status.Service == ServiceState.Running, "the rollback check");
        long checkedAt = Stopwatch.GetTimestamp();
        await AwaitStatusAsync(winner, status => status.Role == RaftState.Leader, "the election");

        TimeSpan waited = Stopwatch.GetElapsedTime(checkedAt);
        TimingAssert.True(waited < ElectionTimeout * 0.9, $"The election ended {waited} after the rollback check.");
    }

    private Task AwaitStatusAsync(string silo, Func<ReplicaStatus, bool> condition, string what) =>
        TestWaits.UntilAsync(() => _silos[silo].Peers.Any(peer => condition(peer.Status)), what);
}
