using Coordinator.Replica;
using Coordinator.Tests.Peers;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks that the cluster host excludes a peer whose stored log was damaged or altered.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
public sealed class ClusterHostDamageTests(PostgresServer server) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    private readonly SilosInMemory _silos = new(server)
    {
        Configure = options => options with { Replica = DamagedPeerScenario.WithFrequentChecks(options.Replica) },
    };

    public async Task InitializeAsync()
    {
        await _silos.StartAsync(SilosInMemory.Ids);
        foreach (string silo in SilosInMemory.Ids)
            await _silos.Joined(silo).WaitAsync(TimeSpan.FromSeconds(60));
    }

    public Task DisposeAsync() => _silos.EndAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_peer_with_a_changed_entry_is_quarantined_while_the_others_keep_serving(bool hasValidChecksum)
    {
        await DamagedPeerScenario.WriteAsync(_silos["a"].Gateway);
        await UntilAsync(() => SilosInMemory.Ids.All(silo => StatusOf(silo)?.IsQuiesced == true));
        await _silos.StopAsync("c");
        await using (NpgsqlConnection connection = await server.ConnectAsync(await _silos.DatabaseOfAsync("c")))
            await DamagedPeerScenario.DamageAsync(connection, hasValidChecksum);

        await _silos.StartAsync("c");

        await DamagedPeerScenario.AssertExcludedAsync(_silos["a"].Gateway, () => StatusOf("c")?.Service);
    }

    private ReplicaStatus? StatusOf(string silo) => _silos[silo].Peers.SingleOrDefault()?.Status;
}
