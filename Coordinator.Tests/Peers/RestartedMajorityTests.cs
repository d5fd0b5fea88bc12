using System.Diagnostics;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Peers;

/// <summary>Tests the election after two voters restart while the third is missing (safety rule 26).</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class RestartedMajorityTests(PostgresServer server) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    private static readonly TimeSpan ElectionTimeout = TimeSpan.FromSeconds(4);

    private readonly SilosInMemory _silos = new(server);

    public Task InitializeAsync() => _silos.StartAsync(SilosInMemory.Ids);

    public Task DisposeAsync() => _silos.EndAsync();

    [Theory]
    [InlineData("a", "b")]
    [InlineData("b", "a")]
    public async Task The_election_does_not_wait_for_a_second_timeout_after_the_rollback_check(string behind, string ahead)
    {
        await TestWaits.UntilAsync(() => Task.FromResult(SilosInMemory.Ids.All(silo => _silos[silo].Gateway.HasTakenPart())), "all peers");
        await _silos.StopAsync(behind);
        await SilosInMemory.ExecuteAsync(_silos[ahead].Gateway, new() { PutConfig = new() { Key = "key" } });
        await _silos.StopAsync(ahead, "c");
        _silos.Configure = options => options with
        {
            Replica = options.Replica with { ElectionTicks = (int)(ElectionTimeout.TotalMicroseconds / options.Replica.TickUs) },
        };

        await _silos.StartAsync(behind, ahead);
        await AwaitStatusAsync(ahead, status => status.Service == ServiceState.Running, "the rollback check");
        long checkedAt = Stopwatch.GetTimestamp();
        await AwaitStatusAsync(ahead, status => status.Role == RaftState.Leader, "the election");

        TimeSpan waited = Stopwatch.GetElapsedTime(checkedAt);
        TimingAssert.True(waited < ElectionTimeout * 0.9, $"The election ended {waited} after the rollback check.");
    }

    private Task AwaitStatusAsync(string silo, Func<ReplicaStatus, bool> condition, string what) =>
        TestWaits.UntilAsync(() => Task.FromResult(_silos[silo].Peers.Any(peer => condition(peer.Status))), what);
}
