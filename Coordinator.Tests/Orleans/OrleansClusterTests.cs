using System.Diagnostics;
using System.Net;
using System.Net.WebSockets;
using Coordinator.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;
using Npgsql;
using Xunit.Abstractions;

namespace Coordinator.Tests.Orleans;

/// <summary>
/// Tests three silo processes with the Orleans host on one PostgreSQL server. Each test must leave the silos running.
/// </summary>
[Collection(ClusterProcessCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class OrleansClusterTests(OrleansCluster cluster, ITestOutputHelper output)
    : ServingSilosScenario(output), IClassFixture<OrleansCluster>
{
    protected override string LossesVariable => "COORDINATOR_ORLEANS_KILLS";

    [Fact]
    public Task Pausing_the_leader_silo_loses_no_acknowledged_write_and_preserves_ordering() => LoseLeadersAsync("stood", silo =>
    {
        silo.Signal(UnixSignal.Stop);
        return Task.CompletedTask;
    });

    [Fact]
    public async Task The_only_responsive_silo_of_three_takes_over_all_peers_and_serves_requests()
    {
        await using CoordinatorClient client = cluster.Client(0);
        await client.Configuration.PutAsync("alone", "no");
        long struckAt = Stopwatch.GetTimestamp();
        foreach (int silo in new[] { 1, 2 })
            cluster.Silo(silo).Signal(UnixSignal.Stop);
        await cluster.UntilElsewhereAsync(1, 2);
        await client.Configuration.PutAsync("alone", "yes");
        Output.WriteLine($"Served alone after {Stopwatch.GetElapsedTime(struckAt).TotalSeconds:F1} s.");
        await cluster.BringBackAsync(1, 2);
        Assert.Equal("yes", (await client.Configuration.GetAsync("alone"))?.GetString());
    }

    [Fact]
    public async Task A_dead_silo_disconnects_its_clients_and_stays_live_until_its_database_lets_it_rejoin()
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(3));
        using ClientWebSocket socket = new();
        await socket.ConnectAsync(new UriBuilder(cluster.Urls[2]) { Scheme = "ws", Path = "/v1/connect" }.Uri, timeout.Token);
        SiloProcess silo = cluster.Silo(2);
        silo.Signal(UnixSignal.Stop);
        await cluster.UntilElsewhereAsync(2);
        // Only a starting silo writes this table.
        await AlterQueriesAsync("ADD CONSTRAINT rejects CHECK (false) NOT VALID");
        Task back = cluster.BringBackAsync(2);
        await silo.WroteAsync("Rejoining the cluster: Cannot use database");
        Assert.Equal(HttpStatusCode.OK, await silo.GetStatusAsync("/health/live"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await silo.GetStatusAsync("/health/ready"));
        await AlterQueriesAsync("DROP CONSTRAINT rejects");
        await Assert.ThrowsAsync<WebSocketException>(async () =>
        {
            while (true)
                await socket.ReceiveAsync(new byte[1024], timeout.Token);
        });
        await back;
        await using CoordinatorClient client = cluster.Client(2);
        await client.Configuration.PutAsync("rejoined", "yes");

        async Task AlterQueriesAsync(string change)
        {
            await using NpgsqlConnection connection = await cluster.ConnectAsync();
            await using NpgsqlCommand alter = new($"ALTER TABLE coordinator_orleans.OrleansQuery {change}", connection);
            await alter.ExecuteNonQueryAsync();
        }
    }

    [Fact]
    public async Task A_silo_that_stops_gracefully_hands_over_leadership_and_its_peers_move_to_other_silos()
    {
        int leader = await cluster.LeadersSiloAsync();
        await using CoordinatorClient client = cluster.Client();
        await client.Configuration.PutAsync("before", "it stops");
        await cluster.Silo(leader).StopAsync();
        await client.Configuration.PutAsync("after", "it stopped");
        await cluster.UntilSpreadAsync(2);
        cluster.Start(leader);
        await cluster.UntilSpreadAsync(3);
    }

    protected override CoordinatorClient Connect(params int[] silos) => cluster.Client(silos);

    protected override string UrlOf(int silo) => cluster.Urls[silo].TrimEnd('/');

    private protected override async Task<LostLeader> FindLeaderAsync()
    {
        int revived = cluster.Revived, leader = await cluster.LeadersSiloAsync();
        Dictionary<long, long> others = await cluster.EpochsElsewhereAsync(leader);
        long foundAt = Stopwatch.GetTimestamp();
        return new LostLeader(
            leader, cluster.Silo(leader),
            async () =>
            {
                // The two remaining silos host all three peers until the third silo returns.
                await cluster.UntilElsewhereAsync(leader);
                Output.WriteLine($"All peers were running again after {Stopwatch.GetElapsedTime(foundAt).TotalSeconds:F1} s");
            },
            async () =>
            {
                Dictionary<long, long> now = await cluster.EpochsElsewhereAsync(leader);
                await cluster.BringBackAsync(leader);
                // The test machine also stalled another silo, whose peers were correctly reactivated. This round does
                // not count.
                if (cluster.Revived > revived)
                    return false;
                // Peers that were active on other silos were not reactivated.
                Assert.Equal(others.OrderBy(one => one.Key), now.Where(one => others.ContainsKey(one.Key)).OrderBy(one => one.Key));
                return true;
            });
    }
}

/// <summary>Three real silo processes of one Orleans cluster, and the PostgreSQL server that they share.</summary>
public class OrleansCluster : IAsyncLifetime
{
    private const int Count = 3;
    private const string DeclaredDead = "Rejoining the cluster: The cluster has declared this instance dead";
    private static readonly HttpClient Http = new();

    private readonly PostgresServer _server = new();
    private readonly TestSiloFolder[] _homes = [.. Enumerable.Range(0, Count).Select(_ => new TestSiloFolder())];
    private readonly TestSiloFolder[] _ports = [.. Enumerable.Range(0, 2 * Count).Select(_ => new TestSiloFolder())];
    private readonly SiloProcess?[] _silos = new SiloProcess?[Count];
    private readonly List<SiloProcess> _started = [];
    private string _database = "";
    private int _resumed;

    public static IEnumerable<int> All => Enumerable.Range(0, Count);

    internal virtual int Groups => 1;

    /// <summary>
    /// The number of times that silos were unexpectedly declared dead, that is, without a test pausing or killing them.
    /// </summary>
    internal int Revived => _started.Sum(silo => silo.LinesWith(DeclaredDead)) - _resumed;

    /// <summary>The folder of the executable that is used for subsequent starts.</summary>
    internal string ProgramFolder { get; set; } = SiloProcess.ProgramFolder;

    internal string[] Urls => [.. _homes.Select(home => home.Address.ToString())];

    public async Task InitializeAsync()
    {
        await _server.InitializeAsync();
        _database = await _server.CreateDatabaseAsync();
        foreach (int silo in All)
            Start(silo);
        await UntilSpreadAsync(Count);
    }

    public async Task DisposeAsync()
    {
        foreach (SiloProcess? silo in _silos)
            await (silo?.DisposeAsync() ?? ValueTask.CompletedTask);
        foreach (TestSiloFolder home in _homes.Concat(_ports))
            home.Dispose();
        await _server.DisposeAsync();
    }

    internal SiloProcess Silo(int silo) => _silos[silo]!;

    internal SiloProcess Start(int silo)
    {
        _started.Add(_silos[silo] = Launch(silo));
        return Silo(silo);
    }

    private SiloProcess Launch(int silo) => SiloProcess.Start(
        _homes[silo],
        new SiloStartOptions
        {
            ProgramFolder = ProgramFolder,
            Environment = new()
            {
                ["ConnectionStrings__Coordinator"] = _server.ConnectionString(_database),
                ["Coordinator__Host"] = "Orleans",
                ["Coordinator__Groups"] = $"{Groups}",
                ["Coordinator__Orleans__Endpoint"] = $"127.0.0.1:{_ports[silo].Port}",
                ["Coordinator__Orleans__GatewayPort"] = $"{_ports[Count + silo].Port}",
                ["Coordinator__Orleans__SiloName"] = $"silo{silo}",
            },
        });

    internal CoordinatorClient Client(params int[] silos) => new(new CoordinatorClientOptions
    {
        Endpoints = [.. (silos.Length == 0 ? All : silos).Select(silo => Urls[silo])],
        RequestTimeout = TimeSpan.FromSeconds(60),
    });

    internal Task<string> GetAsync(int silo, string path) => Http.GetStringAsync(new Uri(_homes[silo].Address, path));

    /// <summary>
    /// Waits until all running silos are ready and the three peers are spread over the given number of silos.
    /// </summary>
    internal async Task UntilSpreadAsync(int silos)
    {
        await UntilAsync(
            async () => await PlacedAsync() is { Count: Count } placed && placed.Values.Distinct().Count() == silos
                && placed.Values.All(port => All.Any(silo => _ports[silo].Port == port && IsUp(silo))),
            $"{silos} silos have the peers");
        foreach (int silo in All.Where(IsUp))
            await Silo(silo).ReadyAsync();
    }

    internal async Task<int> LeadersSiloAsync()
    {
        await using CoordinatorClient client = Client();
        long? leader = null;
        await UntilAsync(
            async () => (leader = (await client.Cluster.DescribeAsync()).LeaderPeerId) is not null, "a leader is elected");
        int port = (await PlacedAsync())[leader!.Value];
        return All.First(silo => _ports[silo].Port == port);
    }

    /// <summary>Waits until all peers are registered on silos other than the given ones.</summary>
    internal Task UntilElsewhereAsync(params int[] silos) => UntilAsync(
        async () => await PlacedAsync() is { Count: Count } placed && !placed.Values.Intersect(silos.Select(silo => _ports[silo].Port)).Any(),
        $"no peer is on silo {string.Join(" or ", silos)}");

    /// <summary>Returns the epochs of the first group's peers that are not on the given silo.</summary>
    internal async Task<Dictionary<long, long>> EpochsElsewhereAsync(int silo)
    {
        Dictionary<long, int> placed = await PlacedAsync();
        await using NpgsqlConnection connection = await ConnectAsync();
        await using var command = new NpgsqlCommand("SELECT peer_id, epoch FROM coordinator.peer WHERE group_id = 0", connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        var epochs = new Dictionary<long, long>();
        while (await reader.ReadAsync())
        {
            if (placed.TryGetValue(reader.GetInt64(0), out int port) && port != _ports[silo].Port)
                epochs[reader.GetInt64(0)] = reader.GetInt64(1);
        }
        return epochs;
    }

    /// <summary>Resumes paused silos, which must rejoin without exiting, and restarts killed silos.</summary>
    internal async Task BringBackAsync(params int[] silos)
    {
        await Task.WhenAll(silos.Where(IsUp).Select(async silo =>
        {
            int rejoined = Silo(silo).LinesWith("Rejoined the cluster");
            Interlocked.Increment(ref _resumed);
            Silo(silo).Signal(UnixSignal.Continue);
            // The silo must not report ready, even before it finds that it was declared dead.
            Assert.NotEqual(HttpStatusCode.OK, await Silo(silo).GetStatusAsync("/health/ready"));
            await Silo(silo).WroteAsync("Rejoined the cluster", rejoined + 1);
        }));
        foreach (int silo in silos.Where(silo => !IsUp(silo)))
            Start(silo);
        await UntilSpreadAsync(Count);
    }

    private bool IsUp(int silo) => _silos[silo] is { } process && !process.HasExited;

    /// <summary>
    /// Opens a database connection, retrying until PostgreSQL has a free connection slot. The test server allows 50
    /// connections and does not immediately close the connections of a killed silo.
    /// </summary>
    internal async Task<NpgsqlConnection> ConnectAsync()
    {
        NpgsqlConnection? connection = null;
        await UntilAsync(
            async () =>
            {
                try
                {
                    connection = await _server.ConnectAsync(_database);
                }
                catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.TooManyConnections)
                {
                    return false;
                }
                return true;
            },
            "PostgreSQL accepts another connection");
        return connection!;
    }

    /// <summary>Returns the silo port of each registered peer of the first group.</summary>
    private async Task<Dictionary<long, int>> PlacedAsync()
    {
        await using NpgsqlConnection connection = await ConnectAsync();
        await using var command = new NpgsqlCommand(
            """
            SELECT split_part(grain, '/', 3)::bigint, split_part(split_part(silo, ':', 2), '@', 1)::integer
            FROM coordinator_orleans.activation WHERE split_part(grain, '/', 2) = '0'
            """,
            connection);
        var placed = new Dictionary<long, int>();
        try
        {
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
            while (await reader.ReadAsync())
                placed[reader.GetInt64(0)] = reader.GetInt32(1);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.UndefinedTable)
        {
            // The first silo has not created the table yet.
        }
        return placed;
    }
}
