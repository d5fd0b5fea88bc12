using System.Diagnostics;
using System.Text;
using System.Text.Json;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Guarantees.Signals;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>One or three processes of the standalone server.</summary>
internal sealed class ServerDeployment(DeploymentKind kind) : Deployment
{
    private static readonly HttpClient Http = new();

    private readonly List<Server> _servers = [];
    private readonly List<string> _connectionStrings = [];
    private readonly List<DatabaseRoute> _routes = [];
    private readonly List<SiloProcess> _started = [];
    private readonly Dictionary<SiloProcess, int> _logTaken = [];
    private int _leader;
    private bool _isFirstDatabaseDown;

    public override string HolderArguments => Urls[^1];

    public override string Log => string.Join('\n', _started.Select(process => $"Server at {process.Home.Address}:\n{process.Output}"));

    public HttpSignalSource[] Servers => [.. _servers.Select(server => new HttpSignalSource(server.Url))];

    public override IEnumerable<ISignalSource> SignalSources => Servers;

    protected override string[] Urls => [.. _servers[_leader..].Concat(_servers[.._leader]).Select(server => server.Url)];

    public override async Task StartAsync()
    {
        string database = "";
        for (int i = 0; i < (kind is DeploymentKind.SingleServer or DeploymentKind.EmbeddedHost ? 1 : 3); i++)
        {
            _servers.Add(new Server(RunningCluster.IdOf(i), new TestSiloFolder(), FreePort.Find(), FreePort.Find()));
            if (i == 0 || kind != DeploymentKind.SharedDatabase)
                database = await AddDatabaseAsync();
            if (kind == DeploymentKind.SharedDatabase)
                _routes.Add(new DatabaseRoute(Databases[0], database));
            _connectionStrings.Add(_routes.Count > 0 ? _routes[i].ConnectionString : Databases[i].ConnectionString(database));
        }
        await RepairAsync();
    }

    public override async Task SignalLeaderAsync(UnixSignal signal)
    {
        await FindLeaderAsync();
        Server leader = _servers[_leader];
        if (signal == UnixSignal.Stop)
        {
            leader.Process!.Signal(signal);
            return;
        }
        await (signal == UnixSignal.Kill ? leader.Process!.KillAsync() : leader.Process!.StopAsync(signal));
        leader.Process = null;
    }

    public override async Task CutLeaderFromDatabaseAsync()
    {
        JsonElement leader = await FindLeaderAsync();
        await (kind == DeploymentKind.SharedDatabase ? _routes[_leader].CutAsync() : DatabaseOf(leader).KillAsync());
    }

    public override async Task KillMajorityOfDatabasesAsync()
    {
        PostgresServer? survivor = Databases.Count == 1 ? null : DatabaseOf(await FindLeaderAsync());
        await Task.WhenAll(Databases.Where(database => database != survivor).Select(database => database.KillAsync()));
    }

    public override string TakeNewLog()
    {
        StringBuilder log = new();
        foreach (SiloProcess process in _started)
        {
            string output = process.Output;
            log.Append(output.AsSpan(_logTaken.GetValueOrDefault(process)));
            _logTaken[process] = output.Length;
        }
        return log.ToString();
    }

    public override async Task AssertNoSpareServerAsync()
    {
        long failedAt = Stopwatch.GetTimestamp();
        while (true)
        {
            bool isOverdue = Stopwatch.GetElapsedTime(failedAt) > HealthObserver.DetectionTime;
            int?[] reported = await ReadSpareServersAsync();
            if (reported.Max() == 0)
                return;
            TimingAssert.True(!isOverdue, $"The servers report these spare servers during a failure: {string.Join(", ", reported)}");
            await Task.Delay(200);
        }
    }

    public override Task AssertSpareServersAsync() => UntilAsync(
        async () => (await ReadSpareServersAsync()).All(reported => reported == _servers.Count / 2), "each server reports the spare servers");

    public override Task KillProcessesAsync() => Task.WhenAll(_servers.Select(async server =>
    {
        await server.Process!.KillAsync();
        server.Process = null;
    }));

    public override Task KillFirstDatabaseAsync()
    {
        _isFirstDatabaseDown = true;
        return base.KillFirstDatabaseAsync();
    }

    public override async Task StartProcessesAsync()
    {
        // A server of the cluster host has no database other than its own.
        List<Server> startable = _isFirstDatabaseDown && kind == DeploymentKind.ClusterHost ? _servers[1..] : _servers;
        foreach (Server server in startable)
        {
            if (server.Process is null)
                _started.Add(server.Process = SiloProcess.Start(server.Home, [.. ArgumentsOf(server)]));
            Assert.False(server.Process.HasExited, $"Server {server.Name} exited unexpectedly.");
            server.Process.Signal(UnixSignal.Continue);
        }
        foreach (Server server in startable)
            await server.Process!.ReadyAsync();
    }

    public override async Task RepairAsync()
    {
        _isFirstDatabaseDown = false;
        _routes.ForEach(route => route.Open());
        await base.RepairAsync();
        if (_servers.Count > 1)
            await FindLeaderAsync();
    }

    public override async ValueTask DisposeAsync()
    {
        await CloseClientsAsync();
        foreach (SiloProcess process in _started)
            await process.DisposeAsync();
        foreach (DatabaseRoute route in _routes)
            await route.DisposeAsync();
        _servers.ForEach(server => server.Home.Dispose());
        await base.DisposeAsync();
    }

    private async Task<int?[]> ReadSpareServersAsync()
    {
        using CancellationTokenSource timeout = new(HealthObserver.ProbeTimeout);
        return await Task.WhenAll(Servers.Select(server => server.ReadSpareServersAsync(timeout.Token)));
    }

    /// <summary>Waits until all servers report the same leader and a current peer on each server.</summary>
    /// <returns>The status of the leading peer.</returns>
    private async Task<JsonElement> FindLeaderAsync()
    {
        JsonElement[] reports = [];
        await UntilAsync(
            async () =>
            {
                reports = await Task.WhenAll(_servers.Select(ReadStatusAsync));
                return reports.All(IsHealthy) && reports.DistinctBy(status => IndexOf(LeadersOf(status)[0], "silo")).Count() == 1;
            },
            () => $"each server runs a current peer. {string.Join('\n', reports)}");
        JsonElement leader = LeadersOf(reports[0])[0];
        _leader = IndexOf(leader, "silo");
        return leader;

        bool IsHealthy(JsonElement status) => status.TryGetProperty("groups", out JsonElement groups) && groups.GetArrayLength() > 0
            && groups[0].GetProperty("votersCaughtUp").GetInt32() == _servers.Count
            && LeadersOf(status).Length == 1
            && RunningCluster.Peers(groups[0]).Where(peer => peer.GetProperty("state").GetString() is "leader" or "follower")
                .Select(peer => IndexOf(peer, "silo")).Order().SequenceEqual(RunningCluster.All);

        static JsonElement[] LeadersOf(JsonElement status) =>
            [.. RunningCluster.Peers(status.GetProperty("groups")[0]).Where(peer => peer.GetProperty("state").GetString() == "leader")];
    }

    /// <summary>Returns a server's status, or an object without groups while the server rejoins the cluster.</summary>
    private static async Task<JsonElement> ReadStatusAsync(Server server)
    {
        try
        {
            return JsonElement.Parse(await Http.GetStringAsync(new Uri($"{server.Url}/v1/status")));
        }
        catch (HttpRequestException e)
        {
            return JsonSerializer.SerializeToElement(new { error = e.Message });
        }
    }

    private PostgresServer DatabaseOf(JsonElement peer) => Databases[IndexOf(peer, kind == DeploymentKind.DatabasePerPeer ? "database" : "silo")];

    private int IndexOf(JsonElement peer, string property) =>
        peer.TryGetProperty(property, out JsonElement name) ? _servers.FindIndex(server => server.Name == name.GetString()) : -1;

    private IEnumerable<string> ArgumentsOf(Server server)
    {
        IEnumerable<string> databases = kind == DeploymentKind.DatabasePerPeer
            ? _servers.Select((peer, i) => $"--Coordinator:Orleans:Databases:{peer.Name}={_connectionStrings[i]}")
            : [$"--ConnectionStrings:Coordinator={_connectionStrings[_servers.IndexOf(server)]}"];
        string[] options = kind switch
        {
            DeploymentKind.EmbeddedHost => ["Host=Embedded"],
            DeploymentKind.ClusterHost =>
            [
                "Host=Cluster", $"Cluster:SiloId={server.Name}", "Cluster:Secret=a secret that only this test knows",
                $"Cluster:LinkListen=ws://127.0.0.1:{server.PeerPort}",
                .. _servers.SelectMany((other, i) => (string[])
                    [$"Cluster:Silos:{i}:Id={other.Name}", $"Cluster:Silos:{i}:Url={other.Url}", $"Cluster:Silos:{i}:Link=ws://127.0.0.1:{other.PeerPort}"]),
            ],
            _ => [$"Orleans:SiloName={server.Name}", $"Orleans:Endpoint=127.0.0.1:{server.PeerPort}", $"Orleans:GatewayPort={server.GatewayPort}"],
        };
        return databases.Concat(options.Select(option => $"--Coordinator:{option}"));
    }

    private sealed record Server(string Name, TestSiloFolder Home, int PeerPort, int GatewayPort)
    {
        public string Url => $"http://127.0.0.1:{Home.Port}";

        /// <summary>The process, or null after the test has stopped or killed it.</summary>
        public SiloProcess? Process { get; set; }
    }
}
