using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Replica;
using Coordinator.Server.Hosts;
using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Peers;

/// <summary>Tests a group that has room for ten of the values that <see cref="PutLargeAsync"/> writes.</summary>
[Trait("Category", "Slow")]
public sealed class SettingsLimitTests(PostgresServer server) : EmbeddedGroupScenario(server)
{
    // A long election timeout keeps the leader on a busy machine.
    private protected override ReplicaOptions Replica => base.Replica with { MaxConfigurationMiB = 1, ElectionTicks = 100 };

    [Fact]
    public async Task A_write_without_a_session_waits_for_earlier_writes()
    {
        await PutAsync("ready");

        // Each pending write counts as a new key, so the leader accepts only ten of them at first.
        CommandResponse[] responses = await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => PutLargeAsync("a")));

        Assert.All(responses, response => Assert.Equal(ErrorCode.Ok, response.Result.Error));
    }

    [Fact]
    public async Task Settings_near_the_limit_cause_a_warning()
    {
        FakeTimeProvider time = new();
        using RecordedLog log = new();
        await using CapacityMonitor monitor = new([Gateway], MemoryBudget.OfProcess, time, log);
        for (int i = 0; i < 9; i++)
        {
            Assert.Empty(CapacityMonitor.FindNearlyFull([Gateway]));
            await DoneAsync(() => PutLargeAsync($"a/{i}"));
        }

        using CancellationTokenSource timeout = new(WaitTimeout);
        while (log.Lines.IsEmpty)
        {
            time.Advance(TimeSpan.FromMinutes(1));
            await Task.Delay(20, timeout.Token);
        }

        Assert.Equal(1044, log.Lines.First().Id);
    }

    private Task<CommandResponse> PutLargeAsync(string key) =>
        Gateway.ExecuteAsync(new Command { PutConfig = new() { Key = key, Value = ByteString.CopyFrom(new byte[100_000]) } }, CancellationToken.None);
}
