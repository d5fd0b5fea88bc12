using System.Net;
using System.Net.Sockets;
using Coordinator.Grains.Membership;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Silos;
using Coordinator.Grains.Tables;
using Coordinator.Server.OrleansHosting;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Runtime.MembershipService;
using MemberStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the Orleans membership in three peer databases, of which the first has the original tables.</summary>
[Trait("Category", "Slow")]
public sealed class MembershipStoreLocatorTests(PostgresServer server) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    private const string Cluster = "test";

    private readonly Dictionary<string, string> _databases = [];
    private readonly List<MembershipStoreLocator> _stores = [];

    public async Task InitializeAsync()
    {
        foreach (string name in (string[])["a", "b", "c"])
            _databases[name] = server.ConnectionString(await server.CreateDatabaseAsync());
    }

    public async Task DisposeAsync()
    {
        foreach (MembershipStoreLocator store in _stores)
            await store.DisposeAsync();
    }

    [Fact]
    public async Task An_earlier_version_shares_the_membership_until_it_is_sealed_and_any_silo_completes_the_move()
    {
        (MembershipStoreLocator store, IMembershipTable table) = await JoinAsync(1);
        IMembershipTable earlier = OriginalTable();
        await earlier.InitializeMembershipTableAsync(true, default);
        Assert.True(await TryInsertAsync(earlier, 2));
        GrainAddress peer = new() { GrainId = GrainId.Create("coordinator.peer", "0/2"), SiloAddress = Address(1), ActivationId = ActivationId.NewId() };
        await store.Original.UseAsync(source => new PeerGrainDirectory(source, Cluster).Register(peer));

        await AdoNetMembershipTableSealer.SealAsync(store.Original, Cluster);

        Assert.False(await TryInsertAsync(earlier, 3));
        await Assert.ThrowsAsync<PostgresException>(() => store.Original.ExecuteAsync("UPDATE coordinator_orleans.membership SET version = version + 1"));
        MembershipTableData moved = await table.ReadAllAsync(default);
        Assert.Equal((true, 2, 2), (store.HasMoved, moved.Version.Version, moved.Members.Count));
        Assert.Equal(
            peer.ActivationId, (await store.Find("b")!.UseAsync(source => new PeerGrainDirectory(source, Cluster).Lookup(peer.GrainId)))?.ActivationId);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_starting_silo_finds_the_generations_of_its_endpoint_before_and_after_the_move(bool hasMoved)
    {
        MembershipStoreLocator store = (await JoinAsync(1)).Store;
        if (hasMoved)
            await store.MoveAsync(default);
        store = (await JoinAsync(2)).Store;
        SiloAddress listed = Address(2);

        StoredSiloGenerations stored = await StoredSiloGenerations.ReadAsync(_databases["a"], new() { Membership = store }, default);

        Assert.Equal(listed.Generation + 1, stored.Choose(listed.Endpoint, fromClock: 0));
        Assert.Equal(listed.Generation + 9, stored.Choose(listed.Endpoint, listed.Generation + 9));
        Assert.Equal(0, stored.Choose(new IPEndPoint(IPAddress.IPv6Loopback, 1), fromClock: 0));
    }

    [Fact]
    public async Task A_majority_completes_the_move_if_a_database_fails_after_the_seal()
    {
        await (await JoinAsync(1)).Store.SealAsync(default);

        (MembershipStoreLocator store, IMembershipTable table) = await JoinAsync(2, without: "c");

        Assert.Equal((true, 2), (store.HasMoved, (await table.ReadAllAsync(default)).Members.Count));
        Assert.Equal(3, (await (await JoinAsync(3, without: "a")).Table.ReadAllAsync(default)).Members.Count);
    }

    [Fact]
    public async Task The_original_membership_stays_in_use_while_a_database_prevents_the_seal()
    {
        (MembershipStoreLocator store, IMembershipTable table) = await JoinAsync(1, without: "c");
        await Assert.ThrowsAsync<IOException>(() => store.MoveAsync(default));
        Assert.True(await TryInsertAsync(table, 2));

        await Create(without: null).MoveAsync(default);

        Assert.Equal((2, true), ((await table.ReadAllAsync(default)).Members.Count, store.HasMoved));
    }

    [Fact]
    public async Task A_stopped_application_silo_prevents_the_move_until_an_operator_allows_it()
    {
        (MembershipStoreLocator store, IMembershipTable table) = await JoinAsync(1);
        MembershipEntry application = Entry(2);
        application.HostName = "application";
        Assert.True(await table.InsertRowAsync(application, (await table.ReadAllAsync(default)).Version.Next(), default));
        await Assert.ThrowsAsync<IOException>(() => store.MoveAsync(default));
        await store.Original.ExecuteAsync("UPDATE coordinator_orleans.member SET status = $1 WHERE port = 2", (int)MemberStatus.Dead);

        string message = (await Assert.ThrowsAsync<IOException>(() => store.MoveAsync(default))).Message;
        await store.Original.ExecuteAsync(message[message.IndexOf("DELETE", StringComparison.Ordinal)..]);
        await store.MoveAsync(default);

        Assert.True(store.HasMoved);
    }

    [Theory]
    [InlineData("a", "b")]
    [InlineData("c", "a")]
    public async Task Silos_that_each_lack_a_different_database_see_each_others_rows_and_heartbeats(string first, string second)
    {
        await (await JoinAsync(1)).Store.MoveAsync(default);
        (_, IMembershipTable writer) = await JoinAsync(2, without: first);
        (_, IMembershipTable reader) = await JoinAsync(3, without: second);
        DateTime before = (await reader.ReadAllAsync(default)).TryGet(Address(2))!.Item1.IAmAliveTime;

        await writer.UpdateIAmAliveAsync(new MembershipEntry { SiloAddress = Address(2), IAmAliveTime = DateTime.UtcNow.AddHours(-1) }, default);

        MembershipTableData read = await reader.ReadAllAsync(default);
        Assert.Equal(3, read.Version.Version);
        Assert.True(read.TryGet(Address(2))!.Item1.IAmAliveTime > before);
    }

    [Fact]
    public async Task Only_one_of_several_concurrent_changes_to_a_version_succeeds()
    {
        (MembershipStoreLocator store, IMembershipTable table) = await JoinAsync(1);
        await store.MoveAsync(default);
        TableVersion next = (await table.ReadAllAsync(default)).Version.Next();

        bool[] results = await Task.WhenAll(Enumerable.Range(2, 3).Select(silo => table.InsertRowAsync(Entry(silo), next, default)));

        Assert.Single(results, isInserted => isInserted);
    }

    [Fact]
    public async Task An_emptied_database_counts_only_after_it_has_copied_the_membership()
    {
        (MembershipStoreLocator store, _) = await JoinAsync(1);
        await store.MoveAsync(default);
        _databases["a"] = server.ConnectionString(await server.CreateDatabaseAsync());
        MembershipStoreLocator cut = Create(without: "b");
        await Assert.ThrowsAsync<IOException>(() => cut.Register.ChangeAsync(known => known, voters: null, default));

        await MakeVoterAsync("a", cut.Register.AvailableCopies["a"]);

        Assert.Single((await cut.Register.ChangeAsync(known => known, voters: null, default)).Members);
    }

    [Fact]
    public async Task A_mistyped_database_of_another_cluster_keeps_its_membership()
    {
        await (await JoinAsync(1)).Store.MoveAsync(default);
        _databases["a"] = server.ConnectionString(await server.CreateDatabaseAsync());
        await OrleansTables.InstallAsync(_databases["a"], default);
        IMembershipTable foreign = OriginalTable();
        await foreign.InitializeMembershipTableAsync(true, default);

        (MembershipStoreLocator store, _) = await JoinAsync(2);
        MembershipRegisterContent known = store.Register.Recent!.Content;
        await AdoNetMembershipTableSealer.WriteHeartbeatAsync(store.Original, Cluster, known.Members[0], known, store.Register.IsVoter(store.Original));

        Assert.Empty((await foreign.ReadAllAsync(default)).Members);
        Assert.True(await TryInsertAsync(foreign, 3));
    }

    [Theory]
    [InlineData("a", "b")]
    [InlineData("c", "a")]
    [InlineData(null, "b")]
    public async Task Each_heartbeat_is_visible_to_another_silo_also_after_its_row_was_deleted(string? writerLacks, string readerLacks)
    {
        MembershipStoreLocator store = (await JoinAsync(1)).Store;
        await store.MoveAsync(default);
        (_, IMembershipTable reader) = await JoinAsync(2, without: readerLacks);
        (_, IMembershipTable writer) = await JoinAsync(3, without: writerLacks);
        DateTime start = DateTime.UtcNow.Date.AddDays(2);

        for (int beat = 0; beat < 6; beat++)
        {
            foreach (MembershipDatabase database in beat == 3 ? store.Peers : [])
                await database.ExecuteAsync("DELETE FROM coordinator_orleans.member");
            MembershipTableData own = await RenewAsync(writer, 3, start.AddSeconds(beat));

            Assert.Equal(3, own.Members.Count);
            Assert.Equal(start.AddSeconds(beat), (await reader.ReadAllAsync(default)).TryGet(Address(3))!.Item1.IAmAliveTime);
        }
    }

    [Fact]
    public async Task A_routine_heartbeat_fails_if_a_majority_of_the_databases_cannot_store_it()
    {
        MembershipStoreLocator store = (await JoinAsync(1)).Store;
        await store.MoveAsync(default);
        (_, IMembershipTable writer) = await JoinAsync(2);
        foreach (MembershipDatabase database in store.Peers.Skip(1))
            await database.ExecuteAsync("ALTER TABLE coordinator_orleans.member ADD CHECK (false) NOT VALID");

        await Assert.ThrowsAsync<IOException>(() => RenewAsync(writer, 2, DateTime.UtcNow));
    }

    [Fact]
    public async Task A_failed_heartbeat_names_the_databases_that_are_read_only()
    {
        MembershipStoreLocator store = (await JoinAsync(1)).Store;
        await store.MoveAsync(default);
        (_, IMembershipTable writer) = await JoinAsync(2);
        foreach (MembershipDatabase database in store.Peers.Skip(1))
        {
            await database.ExecuteAsync(
                "CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE read_only_sql_transaction; END $$");
            await database.ExecuteAsync("CREATE TRIGGER reject BEFORE UPDATE ON coordinator_orleans.member EXECUTE FUNCTION reject()");
        }

        IOException failure = await Assert.ThrowsAsync<IOException>(() => RenewAsync(writer, 2, DateTime.UtcNow));

        Assert.Contains("Database b: It is read-only. Database c: It is read-only.", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_routine_heartbeat_reaches_a_new_voter_that_completes_its_majority()
    {
        MembershipStoreLocator store = (await JoinAsync(1)).Store;
        await store.MoveAsync(default);
        (_, IMembershipTable writer) = await JoinAsync(2);
        await store.Find("c")!.ExecuteAsync("DELETE FROM coordinator_orleans.grain_state");
        await store.Find("c")!.ExecuteAsync("DELETE FROM coordinator_orleans.member");
        MembershipStoreLocator cut = Create(without: "b");
        await Assert.ThrowsAsync<IOException>(() => cut.Register.ChangeAsync(known => known, voters: null, default));
        await MakeVoterAsync("c", cut.Register.AvailableCopies["c"]);
        await store.Find("a")!.ExecuteAsync("ALTER TABLE coordinator_orleans.member ADD CHECK (false) NOT VALID");
        DateTime now = DateTime.UtcNow.Date.AddDays(2);

        await RenewAsync(writer, 2, now);

        Assert.Equal(1, await store.Find("c")!.ExecuteAsync("SELECT FROM coordinator_orleans.member WHERE alive_at = $1", now));
    }

    [Fact]
    public async Task A_routine_heartbeat_also_reaches_an_original_database_without_a_peer()
    {
        string original = server.ConnectionString(await server.CreateDatabaseAsync());
        await using MembershipStoreLocator store = new(original, _databases, Cluster);
        await store.OpenAsync(NullLogger.Instance, default);
        QuorumMembershipTable table = new(store, OriginalTable(original), Address(1));
        await table.InitializeMembershipTableAsync(true, default);
        Assert.True(await TryInsertAsync(table, 1));
        await store.MoveAsync(default);
        DateTime now = DateTime.UtcNow.Date.AddDays(2);

        await RenewAsync(table, 1, now);

        await TestWaits.UntilAsync(
            async () => await store.Original.ExecuteAsync("SELECT FROM coordinator_orleans.member WHERE alive_at = $1", now) == 1, "the heartbeat");
    }

    [Fact]
    public async Task An_operator_can_enable_generated_keys_after_the_move()
    {
        (MembershipStoreLocator store, _) = await JoinAsync(1);
        await store.MoveAsync(default);
        Assert.False(await store.ReadKeyDecisionAsync(default));

        await store.Original.ExecuteAsync("INSERT INTO coordinator_orleans.OrleansQuery VALUES ('CoordinatorAutomaticKeys', 'true')");

        Assert.True(await store.ReadKeyDecisionAsync(default));
        Assert.True(await (await JoinAsync(2, without: "a")).Store.ReadKeyDecisionAsync(default));
    }

    [Fact]
    public async Task A_clone_does_not_count_in_place_of_its_source()
    {
        await (await JoinAsync(1)).Store.MoveAsync(default);
        // Without database a, the next write must reach the source.
        await JoinAsync(2, without: "a");
        string clone = await server.CreateDatabaseAsync();
        await server.RestoreAsync(clone, await server.DumpAsync(new NpgsqlConnectionStringBuilder(_databases["b"]).Database!));
        _databases["a"] = server.ConnectionString(clone);

        IOException failure = await Assert.ThrowsAsync<IOException>(() => Create(without: "b").Register.ChangeAsync(known => known, voters: null, default));

        Assert.Contains("Database a: It contains the data of database b", failure.Message, StringComparison.Ordinal);
        await JoinAsync(3);
    }

    [Fact]
    public async Task The_membership_database_can_change_only_while_no_server_runs_the_peers()
    {
        using TcpListener running = new(IPAddress.Loopback, FreePort.Find());
        running.Start();
        int port = ((IPEndPoint)running.LocalEndpoint).Port;
        (MembershipStoreLocator store, _) = await JoinAsync(port);
        await store.Find("b")!.ExecuteAsync("CREATE SCHEMA coordinator");
        await store.Find("b")!.ExecuteAsync($"CREATE TABLE coordinator.peer (owner) AS VALUES (''), ('old {Address(port).ToParsableString()}')");
        await JoinAsync(2);
        await using MembershipStoreLocator changed = new(_databases["c"], _databases, Cluster) { UnlistedServerTimeout = TimeSpan.Zero };

        IOException rejection = await Assert.ThrowsAsync<IOException>(() => changed.OpenAsync(NullLogger.Instance, default));

        Assert.Contains("Set ConnectionStrings:Coordinator", rejection.Message, StringComparison.Ordinal);
        running.Stop();
        await using MembershipStoreLocator later = new(_databases["c"], _databases, Cluster);
        await later.OpenAsync(NullLogger.Instance, default);
    }

    private static SiloAddress Address(int silo) => SiloAddress.New(IPAddress.Loopback, silo, silo);

    private static MembershipEntry Entry(int silo) => new()
    {
        SiloAddress = Address(silo),
        SiloName = $"silo{silo}",
        HostName = SiloNameTimeoutCodec.Append("host", TimeSpan.FromSeconds(3)),
        Status = MemberStatus.Active,
        StartTime = DateTime.UtcNow,
        IAmAliveTime = DateTime.UtcNow,
    };

    /// <summary>Writes a routine heartbeat. A full write that is due comes first, and has the previous time.</summary>
    private static async Task<MembershipTableData> RenewAsync(IMembershipTable table, int silo, DateTime now)
    {
        MembershipEntry heartbeat = new() { SiloAddress = Address(silo), IAmAliveTime = now };
        while (true)
        {
            if (await ((QuorumMembershipTable)table).TryRenewAndReadAsync(heartbeat, default) is { } read)
                return read;
            await table.UpdateIAmAliveAsync(new MembershipEntry { SiloAddress = Address(silo) }, default);
        }
    }

    private static async Task<bool> TryInsertAsync(IMembershipTable table, int silo) =>
        await table.InsertRowAsync(Entry(silo), (await table.ReadAllAsync(default)).Version.Next(), default);

    private async Task MakeVoterAsync(string database, Guid copy)
    {
        MembershipStoreLocator whole = Create(without: null);
        await whole.Register.ChangeAsync(known => known, voters: null, default);
        Dictionary<string, Guid> voters = new(whole.Register.Recent!.Voters.Current) { [database] = copy };
        do
        {
            await whole.Register.ChangeAsync(known => known, voters, default);
        }
        while (whole.Register.Recent!.Voters is var now && (now.Outgoing is not null || now.Current[database] != copy));
    }

    private MembershipStoreLocator Create(string? without)
    {
        Dictionary<string, string> reachable = _databases.ToDictionary(one => one.Key, one => one.Key == without ? server.ConnectionString("lost") : one.Value);
        _stores.Add(new MembershipStoreLocator(reachable["a"], reachable, Cluster));
        return _stores[^1];
    }

    private async Task<(MembershipStoreLocator Store, IMembershipTable Table)> JoinAsync(int silo, string? without = null)
    {
        MembershipStoreLocator store = Create(without);
        await store.OpenAsync(NullLogger.Instance, default);
        QuorumMembershipTable table = new(store, OriginalTable(), Address(silo));
        await table.InitializeMembershipTableAsync(true, default);
        Assert.True(await TryInsertAsync(table, silo));
        return (store, table);
    }

    private AdoNetClusteringTable OriginalTable(string? database = null) => ActivatorUtilities.CreateInstance<AdoNetClusteringTable>(new ServiceCollection()
        .AddLogging()
        .Configure<ClusterOptions>(options => options.ClusterId = Cluster)
        .Configure<AdoNetClusteringSiloOptions>(options =>
        {
            options.Invariant = OrleansTables.Invariant;
            options.ConnectionString = OrleansTables.ConnectionString(database ?? _databases["a"]) + ";Pooling=false";
        })
        .BuildServiceProvider());
}
