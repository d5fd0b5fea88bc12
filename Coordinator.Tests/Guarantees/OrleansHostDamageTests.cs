using Coordinator.Grains.Orleans;
using Coordinator.Tests.Orleans;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks that the Orleans host excludes a peer whose stored log was damaged or altered.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
public sealed class OrleansHostDamageTests(PostgresServer server) : SiloScenario(server)
{
    protected override int Silos => 0;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_peer_with_a_changed_entry_is_quarantined_while_the_others_keep_serving(bool hasValidChecksum)
    {
        OrleansGroupOptions options = await WithDatabasesAsync(await CreateDirectoryAsync());
        options = options with { Replica = DamagedPeerScenario.WithFrequentChecks(options.Replica) };
        TestSilo before = await StartAsync(options);
        await ReadyAsync();
        await DamagedPeerScenario.WriteAsync(before.Groups.Gateways[0]);
        await TestWaits.UntilAsync(() => before.Group.Peers.Count(peer => peer.Status.IsQuiesced) == 3);
        await StopAsync(before);
        await using (NpgsqlConnection connection = await ConnectAsync(options.Databases["west"]))
            await DamagedPeerScenario.DamageAsync(connection, hasValidChecksum);

        TestSilo after = await StartAsync(options);
        await ReadyAsync();

        await DamagedPeerScenario.AssertExcludedAsync(
            after.Groups.Gateways[0], () => after.Group.Peers.FirstOrDefault(peer => peer.Peer.Value == 3)?.Status.Service);
    }
}
