using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Grains.Databases;
using Coordinator.Grains.Orleans;
using Coordinator.Peers.Status;
using Coordinator.Tests.Peers;
using Coordinator.Tests.Postgres;
using Npgsql;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>
/// Tests adding, removing and replacing peers, with one database per peer and with a shared database.
/// </summary>
public sealed class OrleansMembersTests(PostgresServer server) : SiloScenario(server), ISeparateDatabasePeers
{
    private static readonly string[] Places = ["east", "north", "west"];

    private readonly Dictionary<string, string> _databases = [];

    /// <summary>The storage location of each lost peer.</summary>
    private readonly Dictionary<long, string> _lost = [];
    private OrleansGroupOptions _options = null!;
    private int _silos;
    private int _requested;

    protected override int Silos => 0;

    protected override void Configure(ISiloBuilder silo) => UseLongClientTimeouts(silo);

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Category", "Extended")]
    public async Task A_peer_whose_database_was_emptied_is_replaced_on_request_or_automatically(bool isRequested)
    {
        _options = (await ApartAsync(Places)) with { ReplaceLostPeersAfter = isRequested ? null : TimeSpan.FromSeconds(1) };
        _silos = isRequested ? 2 : 1;
        await StartAllAsync();
        await UntilWholeAsync(Running[0], (1, "east"), (2, "north"), (3, "west"));
        await LostDatabaseScenario.IsMadeUpForAsync(this, isRequested);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_group_grows_into_newly_configured_databases_and_shrinks_again()
    {
        OrleansGroupOptions three = await ApartAsync("a", "b", "c");
        TestSilo first = await StartAsync(three);
        await UntilWholeAsync(first, (1, "a"), (2, "b"), (3, "c"));
        await StopAsync(first);
        OrleansGroupOptions five = (await ApartAsync("d", "e")) with { ConnectionString = three.ConnectionString };

        TestSilo[] silos = await Task.WhenAll(StartAsync(five), StartAsync(five));
        await UntilWholeAsync(silos[0], (1, "a"), (2, "b"), (3, "c"));
        CoordinatorException nowhere = await Assert.ThrowsAsync<CoordinatorException>(() => AddAsync(silos[0], Guid.NewGuid(), place: "f"));
        Assert.Equal(ErrorCode.SiloNotFound, nowhere.Code);
        CoordinatorException taken = await Assert.ThrowsAsync<CoordinatorException>(() => AddAsync(silos[0], Guid.NewGuid(), place: "b"));
        Assert.Equal(ErrorCode.PeerChangeRefused, taken.Code);
        await AddAsync(silos[0], Guid.NewGuid(), place: "d");
        await AddAsync(silos[1], Guid.NewGuid(), place: "e");
        await UntilWholeAsync(silos[1], (1, "a"), (2, "b"), (3, "c"), (4, "d"), (5, "e"));
        await PutAsync(silos[1], "of five");

        foreach (long peer in (long[])[1, 2])
        {
            await RespondAsync(async () =>
            {
                await Cluster(silos[0]).RemovePeerAsync(peer);
                return true;
            });
        }
        await UntilWholeAsync(silos[1], (3, "c"), (4, "d"), (5, "e"));
        await UntilAsync(async () => await CountRowsAsync("a") + await CountRowsAsync("b") == 0, "the rows of the removed peers are deleted");
        await UntilForgottenAsync(silos);
        Assert.Equal("of five", await GetAsync(silos[1]));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Peers_can_be_added_and_replaced_in_a_shared_database()
    {
        OrleansGroupOptions options = Shared(await CreateDatabaseAsync());
        TestSilo[] silos = await Task.WhenAll(StartAsync(options), StartAsync(options));
        await PutAsync(silos[0], "kept");
        await AddAsync(silos[0], Guid.NewGuid(), replaces: 2);
        await UntilWholeAsync(silos[0], (1, "peer 1"), (3, "peer 3"), (4, "peer 4"));
        await AddAsync(silos[1], Guid.NewGuid());
        await UntilWholeAsync(silos[1], (1, "peer 1"), (3, "peer 3"), (4, "peer 4"), (5, "peer 5"));
        foreach (TestSilo silo in silos)
            await StopAsync(silo);

        TestSilo again = await StartAsync(options);
        await UntilWholeAsync(again, (1, "peer 1"), (3, "peer 3"), (4, "peer 4"), (5, "peer 5"));
        Assert.Equal("kept", await GetAsync(again));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_starts_without_an_unavailable_database_and_uses_the_database_when_it_returns()
    {
        OrleansGroupOptions options = await ApartAsync("east", "north", "west");
        TestSilo first = await StartAsync(options);
        await PutAsync(first, "kept");
        await UntilWholeAsync(first, (1, "east"), (2, "north"), (3, "west"));
        await StopAsync(first);
        string unavailable = DatabaseOf("east");
        await RenameAsync(unavailable, unavailable + "_away");
        TestSilo again;
        try
        {
            again = await StartAsync(options);
            Assert.Equal("kept", await GetAsync(again));
            await PutAsync(again, "written without it");
        }
        finally
        {
            await RenameAsync(unavailable + "_away", unavailable);
        }
        await UntilWholeAsync(again, (1, "east"), (2, "north"), (3, "west"));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Every_silo_reports_the_durability_guarantee_and_the_state_of_all_databases()
    {
        OrleansGroupOptions options = await ApartAsync("east", "north", "west");
        TestSilo[] silos = await Task.WhenAll(StartAsync(options), StartAsync(options));
        await UntilWholeAsync(silos[0], (1, "east"), (2, "north"), (3, "west"));
        foreach (TestSilo silo in silos)
        {
            await UntilAsync(
                () => Task.FromResult(silo.Groups.Gateways[0].GetStatus().Durability is { } durability
                    && durability.Because.StartsWith("all three voters are stored on one PostgreSQL server", StringComparison.Ordinal)),
                () => $"the server is known: {silo.Groups.Gateways[0].GetStatus().Durability}");
            GroupStatus status = silo.Groups.Gateways[0].GetStatus();
            Assert.Equal(0, status.Durability!.FaultsTolerated);
            Assert.True(status.Database is { Available: true, Refusals.Count: 0 });
        }
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_cluster_is_not_bootstrapped_with_an_even_number_of_databases()
    {
        TestSilo silo = await StartAsync(await ApartAsync("east", "west"));
        GroupStartException rejected = await Assert.ThrowsAsync<GroupStartException>(() => silo.Groups.BootstrapCompleted.WaitAsync(WaitTimeout));
        Assert.Contains("odd number of databases", rejected.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// Empties a peer's database while no silo is running. No silo then has the peer's state in memory.
    /// </summary>
    async Task<long> ISeparateDatabasePeers.LoseAsync()
    {
        string place = Places[_lost.Count];
        long lost = await PeerInAsync(place);
        _lost[lost] = place;
        foreach (TestSilo silo in Running.ToArray())
            await StopAsync(silo);
        await EmptyAsync(place);
        await StartAllAsync();
        // An operator can ask any silo which peer to replace.
        foreach (TestSilo silo in Running.Where(_ => _options.ReplaceLostPeersAfter is null))
            await UntilAsync(async () => (await DescribeAsync(silo)).Peers.Any(peer => peer.PeerId == lost && peer.State == "lost"), $"peer {lost} is lost");
        return lost;
    }

    Task<long> ISeparateDatabasePeers.ReplaceAsync(long lost, Guid nonce) => AddAsync(Running[_requested++ % _silos], nonce, replaces: lost);

    async Task<long> ISeparateDatabasePeers.ReplacedAsync(long lost)
    {
        long successor = lost;
        await UntilAsync(async () => (successor = await PeerInAsync(_lost[lost])) != lost, $"a peer in the place of {lost}");
        await UntilWholeAsync(
            Running[0], [.. (await DescribeAsync(Running[0])).Peers.Where(peer => peer.PeerId != lost).Select(peer => (peer.PeerId, peer.Silo))]);
        // Wait until the removal of the lost peer is complete. Until a majority has stored the removal, voters that
        // restart may still need the vote of the lost peer.
        await UntilForgottenAsync([.. Running]);
        return successor;
    }

    Task ISeparateDatabasePeers.PutAsync(string value) => PutAsync(Running[0], value);

    Task<string?> ISeparateDatabasePeers.GetAsync() => GetAsync(Running[^1]);

    private Task<TestSilo[]> StartAllAsync() => Task.WhenAll(Enumerable.Range(0, _silos).Select(_ => StartAsync(_options)));

    /// <summary>
    /// Returns the id of the peer in the given storage location. During a replacement, returns the id of the new peer.
    /// </summary>
    private async Task<long> PeerInAsync(string place) =>
        (await DescribeAsync(Running[0])).Peers.Where(peer => peer.Silo == place).Max(peer => peer.PeerId);

    private Task UntilForgottenAsync(TestSilo[] silos) => UntilAsync(
        () => Task.FromResult(silos.All(silo => silo.Get<PeerStorageLocations>().Keys.Count == 3)), "no silo looks up the removed peers");

    private static CoordinatorCluster Cluster(TestSilo silo) => silo.Grains.GetCoordinator().Cluster;

    private static Task<GroupInfo> DescribeAsync(TestSilo silo) => Cluster(silo).DescribeAsync();

    private Task<long> AddAsync(TestSilo silo, Guid nonce, long? replaces = null, string? place = null) =>
        RespondAsync(() => Cluster(silo).AddPeerAsync(nonce: nonce, silo: place, replaces: replaces));

    private static async Task PutAsync(TestSilo silo, string value) => await silo.Grains.GetCoordinator().Configuration.PutAsync("key", value);

    private static async Task<string?> GetAsync(TestSilo silo) => (await silo.Grains.GetCoordinator().Configuration.GetAsync("key"))?.GetString();

    /// <summary>Waits until the group consists of exactly these voters and all of them have caught up.</summary>
    private async Task UntilWholeAsync(TestSilo silo, params (long, string)[] voters)
    {
        GroupInfo? group = null;
        await UntilAsync(
            async () =>
            {
                group = await DescribeAsync(silo);
                return voters.Order().SequenceEqual(group.Peers.Select(peer => (peer.PeerId, peer.Silo)).Order())
                    && group.Peers.All(peer => peer.IsVoter) && group.VotersCaughtUp == voters.Length;
            },
            () => string.Join(", ", group?.Peers.Select(
                peer => $"{peer.PeerId} {peer.Silo} {(peer.IsVoter ? "voter" : "learner")} {peer.State} {peer.LastIndex} {peer.Detail}") ?? []));
    }

    private async Task<OrleansGroupOptions> ApartAsync(params string[] names)
    {
        foreach (string name in names)
            _databases[name] = Server.ConnectionString(await CreateDatabaseAsync());
        return new OrleansGroupOptions
        {
            ConnectionString = await CreateDirectoryAsync(),
            Databases = new Dictionary<string, string>(_databases),
            BalanceDelay = TimeSpan.FromMilliseconds(200),
        };
    }

    private OrleansGroupOptions Shared(string database) => new()
    {
        ConnectionString = Server.ConnectionString(database),
        BalanceDelay = TimeSpan.FromMilliseconds(200),
    };

    private string DatabaseOf(string name) => new NpgsqlConnectionStringBuilder(_databases[name]).Database!;

    private async Task EmptyAsync(string name) => await ExecuteAsync(DatabaseOf(name), "DROP SCHEMA coordinator CASCADE");

    private async Task RenameAsync(string from, string to)
    {
        NpgsqlConnection.ClearAllPools();
        await ExecuteAsync("postgres", $"ALTER DATABASE \"{from}\" RENAME TO \"{to}\"");
    }

    private async Task<long> CountRowsAsync(string name) =>
        (long)(await ExecuteAsync(DatabaseOf(name), "SELECT count(*) FROM coordinator.peer"))!;

    private async Task<object?> ExecuteAsync(string database, string sql)
    {
        await using NpgsqlConnection connection = await Server.ConnectAsync(database);
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }
}
