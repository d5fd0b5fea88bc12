using System.Net;
using Coordinator.Api.Access;
using Coordinator.Client;
using Coordinator.Peers.Storage.Rollbacks.Markers;
using Coordinator.Silo.Hosting.Folders;
using Coordinator.Tests.Control;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests <c>snapshot save --allow-stale</c> on a server that was restarted without a quorum.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class RestartedServerSnapshotTests(RunningCluster cluster, PostgresServer postgres) : IClassFixture<RunningCluster>, IClassFixture<PostgresServer>
{
    private static readonly HttpClient Http = new();

    [Fact]
    [Trait("Category", "Extended")]
    public async Task A_cluster_server_saves_only_committed_and_intact_data()
    {
        int survivor = await cluster.LeaderAsync();
        TestSiloFolder home = cluster.Home(survivor);
        await WriteAsync(home, home.ConnectAsync);
        foreach (int lost in RunningCluster.All.Except([survivor]))
            await cluster.KillAsync(lost);
        using HttpResponseMessage rejected = await PutAsync(home, "/v1/config/color", "uncommitted");
        Assert.False(rejected.IsSuccessStatusCode);
        await cluster.KillAsync(survivor);

        SiloProcess restarted = cluster.Start(survivor);
        await UntilAsync(async () => await restarted.GetStatusAsync("/v1/status") == HttpStatusCode.OK, "the server reports its status");
        await AssertRestoresAsync(home, "one.snapshot");
        CoordctlResult all = await SaveAsync(home, TokenOf(home), Path.Combine(home.Folder, "all"), "--all");
        Assert.True(all.Code == 0, all.Error);
        CoordctlResult unverified = await SaveAsync(home, AccessTokenCache.NewToken(), Path.Combine(home.Folder, "unverified"), "--all");
        Assert.Contains("Use its operator token", unverified.Error, StringComparison.Ordinal);

        await ExecuteAsync(home.ConnectAsync, "UPDATE coordinator.snapshot_chunk SET checksum = ~checksum");
        await AssertNotSavedAsync(home, "checksum");
    }

    [Fact]
    public async Task An_Orleans_server_that_waits_for_its_databases_saves_the_remaining_one()
    {
        using TestSiloFolder home = new();
        string[] databases = [await postgres.CreateDatabaseAsync(), await postgres.CreateDatabaseAsync(), await postgres.CreateDatabaseAsync()];
        Task<NpgsqlConnection> ConnectAsync() => postgres.ConnectAsync(databases[0]);
        string[] args =
        [
            "--Coordinator:Host", "Orleans", "--Coordinator:Orleans:Endpoint", $"127.0.0.1:{FreePort.Find()}",
            "--ConnectionStrings:Coordinator", postgres.ConnectionString(databases[0]),
            .. databases.Index().SelectMany(one => new[] { $"--Coordinator:Orleans:Databases:db{one.Index}", postgres.ConnectionString(one.Item) }),
        ];
        await using (SiloProcess first = SiloProcess.Start(home, args))
        {
            await first.ReadyAsync();
            await first.WroteAsync("[3130]");
            await WriteAsync(home, ConnectAsync);
        }

        await postgres.DropDatabaseAsync(databases[1]);
        await postgres.DropDatabaseAsync(databases[2]);
        await using SiloProcess restarted = SiloProcess.Start(home, args);
        await restarted.WroteAsync("does not exist");
        await AssertRestoresAsync(home, "all", "--all");

        // The marker files are now ahead of the database, as they are after a restore of that database.
        foreach (string path in Directory.GetFiles(Path.Combine(home.DataFolder, "witness")))
        {
            if (Guid.TryParse(Path.GetFileName(path), out Guid storageId))
                await AdvanceMarkerAsync(new DurabilityMarkerFile(Path.GetDirectoryName(path)!, storageId));
        }

        await AssertNotSavedAsync(home, "rolled back");
    }

    private static async Task AdvanceMarkerAsync(DurabilityMarkerFile marker)
    {
        if (marker.Read() is { } known)
            await marker.WriteAsync(known with { Mark = known.Mark with { Epoch = known.Mark.Epoch + 10 } }, CancellationToken.None);
    }

    /// <summary>Writes an access policy and a setting, and waits until the database stores their commit.</summary>
    private static async Task WriteAsync(TestSiloFolder home, Func<Task<NpgsqlConnection>> connect)
    {
        using HttpResponseMessage response = await PutAsync(home, "/v1/access", """{"enabled":true}""");
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());

        using HttpResponseMessage written = await PutAsync(home, "/v1/config/color", "blue");
        string index = written.Headers.GetValues("X-Raft-Index").Single();
        await UntilAsync(
            async () => await ExecuteAsync(connect, $"SELECT bool_and(commit_index >= {index}) FROM coordinator.peer") is true, "the commit index is stored");
    }

    private static async Task<HttpResponseMessage> PutAsync(TestSiloFolder home, string path, string body)
    {
        using HttpRequestMessage request = new(HttpMethod.Put, new Uri(home.Address, path))
        {
            Headers = { Authorization = new("Bearer", TokenOf(home)) },
            Content = new StringContent(body, null, body.StartsWith('{') ? "application/json" : "text/plain"),
        };
        return await Http.SendAsync(request);
    }

    private static async Task AssertRestoresAsync(TestSiloFolder home, string name, params string[] options)
    {
        string path = Path.Combine(home.Folder, name);
        CoordctlResult anonymous = await new CoordctlRunner($"{home.Address}").SendRequestAsync(["snapshot", "save", path, "--allow-stale", .. options]);
        CoordctlResult unverified = await SaveAsync(home, AccessTokenCache.NewToken(), path, options);
        CoordctlResult current = await RunAsync(home, TokenOf(home), ["snapshot", "save", path, .. options]);
        CoordctlResult saved = await SaveAsync(home, TokenOf(home), path, options);
        Assert.True(saved.Code == 0, saved.Error);
        Assert.All([anonymous, unverified], other => Assert.Contains("Use its operator token", other.Error, StringComparison.Ordinal));
        Assert.Contains("pass --allow-stale", current.Error, StringComparison.Ordinal);

        using TestSiloFolder target = new();
        await using SiloProcess restored = SiloProcess.Start(target, "--restore", path);
        await restored.ReadyAsync();
        await using CoordinatorClient client = ClientOf(target);
        Assert.Equal("blue", (await client.Configuration.GetAsync("color"))?.GetString());
    }

    private static async Task AssertNotSavedAsync(TestSiloFolder home, string cause)
    {
        string path = Path.Combine(home.Folder, "rejected.snapshot");
        CoordctlResult rejected = await SaveAsync(home, TokenOf(home), path);
        Assert.Contains(cause, rejected.Error, StringComparison.Ordinal);
        Assert.Contains("coordctl recover plan", rejected.Error, StringComparison.Ordinal);
        Assert.False(File.Exists(path));
    }

    private static Task<CoordctlResult> SaveAsync(TestSiloFolder home, string token, string path, params string[] options) =>
        RunAsync(home, token, ["snapshot", "save", path, "--allow-stale", .. options]);

    private static Task<CoordctlResult> RunAsync(TestSiloFolder home, string token, string[] words) =>
        new CoordctlRunner($"{home.Address}") { Variables = new Dictionary<string, string> { ["COORDINATOR_TOKEN"] = token } }.RunAsync(words);

    private static string TokenOf(TestSiloFolder home) => File.ReadAllText(OperatorTokenFile.PathIn(home.DataFolder)).Trim();

    private static CoordinatorClient ClientOf(TestSiloFolder home) =>
        new(new CoordinatorClientOptions { Endpoints = [$"{home.Address}"], Token = TokenOf(home), RequestTimeout = TimeSpan.FromMinutes(1) });

    private static async Task<object?> ExecuteAsync(Func<Task<NpgsqlConnection>> connect, string sql)
    {
        await using NpgsqlConnection connection = await connect();
        await using NpgsqlCommand command = new(sql, connection);
        return await command.ExecuteScalarAsync();
    }
}
