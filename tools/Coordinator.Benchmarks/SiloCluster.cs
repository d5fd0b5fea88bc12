using System.Diagnostics;
using System.Net.Http.Headers;
using System.Text.Json;
using Coordinator.Benchmarks.Security;
using Coordinator.Client;

namespace Coordinator.Benchmarks;

/// <summary>A cluster of three silos in which each peer has its own PostgreSQL server.</summary>
internal sealed class SiloCluster : IFailoverCluster
{
    private const int Silos = 3;
    private static readonly TimeSpan MaxSpreadTime = TimeSpan.FromMinutes(2);

    private readonly List<SiloUnderTest> _silos = [];
    private readonly bool _isOrleans;
    private readonly BenchmarkSecurityOptions _security;
    private readonly HttpClient _http;

    private SiloCluster(bool isOrleans, BenchmarkSecurityOptions security)
    {
        _isOrleans = isOrleans;
        _security = security;
        _http = security.NewHttpClient();
    }

    public IEnumerable<int> SiloPids => _silos.Select(silo => silo.Pid);

    public PostgresServer[] Servers => [.. _silos.SelectMany(silo => PostgresServer.FindAll(silo.DataFolder))];

    /// <summary>The PostgreSQL servers that store the peers.</summary>
    public PostgresServer[] PeerServers => _isOrleans ? Servers[1..] : Servers;

    /// <inheritdoc cref="StartAsync(bool, BenchmarkSecurityOptions, CancellationToken)"/>
    public static Task<SiloCluster> StartAsync(bool isOrleans, CancellationToken cancellationToken) =>
        StartAsync(isOrleans, BenchmarkSecurityOptions.None, cancellationToken);

    /// <summary>
    /// Starts a cluster, and waits until each silo has a peer, all peers have caught up, and there is a leader.
    /// </summary>
    public static Task<SiloCluster> StartAsync(bool isOrleans, BenchmarkSecurityOptions security, CancellationToken cancellationToken) =>
        StartAsync(isOrleans, security, build: null, cancellationToken);

    /// <summary>Starts a cluster of another build of the benchmarks, or of this build.</summary>
    public static async Task<SiloCluster> StartAsync(bool isOrleans, BenchmarkSecurityOptions security, string? build, CancellationToken cancellationToken)
    {
        SiloCluster cluster = new(isOrleans, security);
        try
        {
            if (isOrleans)
                await cluster.BeginJoinedAsync(build, cancellationToken);
            else
                cluster._silos.AddRange(BeginLinked(groups: 1, security, cluster._http, build));
            await Task.WhenAll(cluster._silos.Select(silo => silo.ReadyAsync(cancellationToken)));
            if (security.RequiresAuthentication)
                cluster.UseOperatorToken();
            await cluster.AwaitSpreadAsync(cancellationToken);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Starts three silos with <c>Coordinator:Host</c> set to <c>Cluster</c>, without waiting for them to become ready.
    /// </summary>
    public static SiloUnderTest[] BeginLinked(int groups) => BeginLinked(groups, BenchmarkSecurityOptions.None, new HttpClient(), build: null);

    /// <inheritdoc cref="BeginLinked(int)"/>
    private static SiloUnderTest[] BeginLinked(int groups, BenchmarkSecurityOptions security, HttpClient http, string? build)
    {
        string s = security.IsEncrypted ? "s" : "";
        (string Url, string Link)[] addresses = [.. Enumerable.Range(0, Silos).Select(_ =>
            ($"http{s}://127.0.0.1:{ServerProcess.FreePort()}", $"ws{s}://127.0.0.1:{ServerProcess.FreePort()}"))];
        string[] common =
        [
            "--Coordinator:Host", "Cluster", "--Coordinator:Groups", $"{groups}",
            "--Coordinator:Cluster:Secret", "known to this benchmark alone",
            .. addresses.SelectMany((address, i) => (string[])
            [
                $"--Coordinator:Cluster:Silos:{i}:Id", $"silo{i}", $"--Coordinator:Cluster:Silos:{i}:Url", address.Url,
                $"--Coordinator:Cluster:Silos:{i}:Link", address.Link,
            ]),
            .. security.OptionsOf(isOrleans: false),
        ];
        return [.. addresses.Select((address, i) =>
            SiloUnderTest.Begin(address.Url, http, [.. common, "--Coordinator:Cluster:SiloId", $"silo{i}"], build))];
    }

    /// <summary>Returns the addresses of all silos, with the leader's silo first.</summary>
    public async Task<string[]> AddressesAsync(CancellationToken cancellationToken)
    {
        using JsonDocument status = await StatusAsync(cancellationToken);
        JsonElement group = status.RootElement.GetProperty("groups")[0];
        string? leader = group.GetProperty("peers").EnumerateArray()
            .Where(peer => peer.GetProperty("state").GetString() == "leader")
            .Select(peer => peer.GetProperty("silo").GetString()).FirstOrDefault();
        string? url = status.RootElement.GetProperty("silos").EnumerateArray()
            .Where(silo => silo.GetProperty("silo").GetString() == leader)
            .Select(silo => silo.GetProperty("url").GetString()).FirstOrDefault();
        return [.. _silos.Select(silo => silo.Address).OrderBy(address => address != url)];
    }

    /// <summary>Returns options for a client that connects to the leader first.</summary>
    /// <param name="identity">The client's identity, if authentication is enabled.</param>
    public async Task<CoordinatorClientOptions> ClientOptionsAsync(string identity, CancellationToken cancellationToken) => new()
    {
        Endpoints = await AddressesAsync(cancellationToken),
        CertificateAuthority = _security.Authority,
        Token = _security.RequiresAuthentication ? await BenchmarkAccessPolicy.NewTokenAsync(_http, _silos[0].Address, identity, cancellationToken) : null,
    };

    /// <summary>
    /// Installs a realistic access policy for a few dozen services. This also enables auditing of changes.
    /// </summary>
    public Task PutPolicyAsync(CancellationToken cancellationToken) =>
        BenchmarkAccessPolicy.PutAsync(_http, _silos[0].Address, cancellationToken);

    /// <summary>Returns the index of the leader's silo according to the cluster status.</summary>
    public async Task<int> LeaderAsync(CancellationToken cancellationToken = default)
    {
        string leader = (await AddressesAsync(cancellationToken))[0];
        return _silos.FindIndex(silo => silo.Address == leader);
    }

    public int PidOf(int server) => _silos[server].Pid;

    public async Task RestartAsync(int server)
    {
        await _silos[server].RestartAsync();
        await AwaitSpreadAsync(CancellationToken.None);
    }

    public async ValueTask DisposeAsync()
    {
        // Stop all silos before deleting any data, because they share PostgreSQL servers that stop only with the last
        // silo.
        await Task.WhenAll(_silos.Select(silo => silo.StopAsync()));
        foreach (SiloUnderTest silo in _silos)
            await silo.DisposeAsync();
        _http.Dispose();
    }

    private async Task BeginJoinedAsync(string? build, CancellationToken cancellationToken)
    {
        for (int i = 0; i < Silos; i++)
        {
            string[] join = i == 0 ? [] : ["--join", _silos[0].DataFolder];
            _silos.Add(SiloUnderTest.Begin(
                $"http{(_security.IsEncrypted ? "s" : "")}://127.0.0.1:{ServerProcess.FreePort()}",
                _http,
                ["--Coordinator:Host", "Orleans", "--Coordinator:Orleans:SiloName", $"silo{i}",
                 "--Coordinator:Orleans:PrivateDatabases", $"{Silos}", .. join, .. _security.OptionsOf(isOrleans: true)],
                build));
            // The first silo creates the cluster that the others join.
            if (i == 0)
                await _silos[0].ReadyAsync(cancellationToken);
        }
    }

    /// <summary>
    /// Configures the HTTP client with the first silo's operator token, because status requests go to the first silo.
    /// </summary>
    private void UseOperatorToken() => _http.DefaultRequestHeaders.Authorization =
        new AuthenticationHeaderValue("Bearer", File.ReadAllText(Path.Combine(_silos[0].DataFolder, "operator.token")).Trim());

    private async Task AwaitSpreadAsync(CancellationToken cancellationToken)
    {
        long startedAt = Stopwatch.GetTimestamp();
        while (!await IsSpreadAsync(cancellationToken))
        {
            if (Stopwatch.GetElapsedTime(startedAt) > MaxSpreadTime)
                throw new InvalidOperationException($"The peers were not spread over all silos within {MaxSpreadTime}.");
            await Task.Delay(200, cancellationToken);
        }
    }

    private async Task<bool> IsSpreadAsync(CancellationToken cancellationToken)
    {
        using JsonDocument status = await StatusAsync(cancellationToken);
        JsonElement group = status.RootElement.GetProperty("groups")[0];
        JsonElement[] peers = [.. group.GetProperty("peers").EnumerateArray()];
        return group.GetProperty("votersCaughtUp").GetInt32() == Silos
            && peers.Count(peer => peer.GetProperty("state").GetString() == "leader") == 1
            && peers.Select(peer => peer.GetProperty("silo").GetString()).Distinct().Count() == Silos;
    }

    private async Task<JsonDocument> StatusAsync(CancellationToken cancellationToken) =>
        JsonDocument.Parse(await _http.GetStringAsync(new Uri(_silos[0].Address + "/v1/status"), cancellationToken));
}
