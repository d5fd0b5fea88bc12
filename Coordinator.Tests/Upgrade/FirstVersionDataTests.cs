using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Upgrade;

/// <summary>Verifies that this build opens the first release's data completely and can continue to use it.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class FirstVersionDataTests
{
    private static readonly HttpClient Http = new();

    /// <summary>Starts a silo on a data folder that the first release created.</summary>
    /// <param name="words">Command-line arguments in addition to the data folder.</param>
    [Theory]
    [InlineData]
    [InlineData("--Coordinator:Host", "Embedded")]
    public async Task Data_folder_of_an_embedded_host_opens_with_all_its_state(params string[] words)
    {
        using TestSiloFolder home = new();
        await FirstVersionData.CreateFolderAsync(home, FirstVersionData.Embedded);
        await using (SiloProcess silo = SiloProcess.Start(home, words))
        {
            await silo.ReadyAsync();
            await FirstVersionData.CheckAsync(home.Address, FirstVersionData.Embedded);
            await GoOnAsync(home.Address);
            await silo.StopAsync();
        }
        // Restart the silo to verify that it can also read the data after this build has modified it.
        await using SiloProcess again = SiloProcess.Start(home, words);
        await again.ReadyAsync();
        Assert.Equal("later", await Http.GetStringAsync(new Uri(home.Address, "/v1/config/app/colour")));
    }

    [Fact]
    public async Task Schema_is_migrated_only_at_the_first_start_after_the_upgrade_is_confirmed()
    {
        const string Version = "SELECT max(version)::bigint FROM coordinator.schema_version";
        using TestSiloFolder home = new();
        await FirstVersionData.CreateFolderAsync(home, FirstVersionData.Embedded);
        await RunAsync(async () =>
        {
            await PutAsync("before");
            Assert.Equal(6, await NumberAsync(Version));
            long last = await NumberAsync("SELECT max(last_index) FROM coordinator.peer");
            using HttpResponseMessage confirmed = await Http.PostAsJsonAsync(new Uri(home.Address, "/v1/confirm-upgrade"), new { level = 10 });
            Assert.True(confirmed.IsSuccessStatusCode, await confirmed.Content.ReadAsStringAsync());
            using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
            while (await NumberAsync("SELECT min(snapshot_index) FROM coordinator.peer") <= last)
                await Task.Delay(20, timeout.Token);
        });
        await RunAsync(async () =>
        {
            await PutAsync("after");
            Assert.Equal(7, await NumberAsync(Version));
            Assert.NotEqual(0, await NumberAsync("SELECT count(*) FROM coordinator.log_batch"));
        });
        await RunAsync(async () =>
        {
            foreach (string key in (string[])["before", "after"])
                Assert.Equal(key, await Http.GetStringAsync(new Uri(home.Address, $"/v1/config/{key}")));
            Assert.Equal("12", await Http.GetStringAsync(new Uri(home.Address, "/v1/config/app/size")));
        });

        async Task RunAsync(Func<Task> use)
        {
            await using SiloProcess silo = SiloProcess.Start(home);
            await silo.ReadyAsync();
            await use();
            await silo.StopAsync();
        }

        async Task PutAsync(string key)
        {
            using HttpResponseMessage put = await Http.PutAsync(new Uri(home.Address, $"/v1/config/{key}"), new StringContent(key));
            Assert.True(put.IsSuccessStatusCode, await put.Content.ReadAsStringAsync());
        }

        async Task<long> NumberAsync(string sql)
        {
            await using NpgsqlConnection connection = await home.ConnectAsync();
            await using NpgsqlCommand command = new(sql, connection);
            return (long)(await command.ExecuteScalarAsync())!;
        }
    }

    [Fact]
    public async Task Database_of_an_embedded_host_opens_with_all_its_state_in_the_Orleans_host()
    {
        PostgresServer server = new();
        await server.InitializeAsync();
        try
        {
            string database = server.ConnectionString(await server.CreateDatabaseAsync());
            await FirstVersionData.LoadAsync(database, FirstVersionData.Embedded);
            using TestSiloFolder home = new(), gateway = new(), endpoint = new();
            await using SiloProcess silo = SiloProcess.Start(
                home, "--Coordinator:Host", "Orleans", "--ConnectionStrings:Coordinator", database,
                "--Coordinator:Orleans:Endpoint", $"127.0.0.1:{endpoint.Port}", "--Coordinator:Orleans:GatewayPort", $"{gateway.Port}");
            await silo.ReadyAsync();
            await FirstVersionData.CheckAsync(home.Address, FirstVersionData.Embedded);
            await GoOnAsync(home.Address);
        }
        finally
        {
            await server.DisposeAsync();
        }
    }

    [Fact]
    public async Task Databases_of_a_cluster_open_with_all_their_state()
    {
        RunningCluster cluster = new();
        try
        {
            await Task.WhenAll(RunningCluster.All.Select(
                silo => FirstVersionData.CreateFolderAsync(cluster.Home(silo), RunningCluster.IdOf(silo))));
            await cluster.InitializeAsync();
            foreach (int silo in RunningCluster.All)
                await FirstVersionData.CheckAsync(cluster.Home(silo).Address, FirstVersionData.Cluster);
            await GoOnAsync(cluster.Home(0).Address);
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    [Fact]
    public async Task Snapshot_file_restores_to_a_new_cluster_with_all_settings()
    {
        using TestSiloFolder home = new();
        await using SiloProcess silo = SiloProcess.Start(home, "--restore", FirstVersionData.PathOf("embedded.snapshot"));
        await silo.ReadyAsync();
        string[] responses = await File.ReadAllLinesAsync(FirstVersionData.PathOf("embedded.answers"));
        JsonNode saved = JsonNode.Parse(responses[Array.IndexOf(responses, "/v1/config?prefix=") + 1])!;
        // A session-bound key is deleted with its session, and no session survives a restore.
        string[] kept = [.. saved["entries"]!.AsArray().Where(entry => entry!["sessionId"] is null).Select(entry => entry!.ToJsonString())];
        JsonNode restored = JsonNode.Parse(await Http.GetStringAsync(new Uri(home.Address, "/v1/config?prefix=")))!;
        Assert.Equal(kept, restored["entries"]!.AsArray().Select(entry => entry!.ToJsonString()));
        Assert.True(kept.Length >= 5);
    }

    /// <summary>
    /// Verifies that the loaded data is still usable. When the lock holder from the dump releases its lock, the waiter
    /// from the dump must be granted the lock with a higher fencing token.
    /// </summary>
    private static async Task GoOnAsync(Uri silo)
    {
        JsonElement held = await GetAsync(silo, "/v1/locks/orders/1");
        JsonElement holder = held.GetProperty("holders")[0], waiter = held.GetProperty("waiters")[0];
        using HttpResponseMessage released = await Http.PostAsJsonAsync(
            new Uri(silo, "/v1/locks/orders/1/release"), new { sessionId = holder.GetProperty("sessionId").GetString() });
        Assert.True(released.IsSuccessStatusCode, await released.Content.ReadAsStringAsync());
        JsonElement next = (await GetAsync(silo, "/v1/locks/orders/1")).GetProperty("holders")[0];
        Assert.Equal(waiter.GetProperty("sessionId").GetString(), next.GetProperty("sessionId").GetString());
        Assert.True(next.GetProperty("token").GetInt64() > holder.GetProperty("token").GetInt64());
        using HttpResponseMessage put = await Http.PutAsync(new Uri(silo, "/v1/config/app/colour"), new StringContent("later"));
        Assert.True(put.IsSuccessStatusCode, await put.Content.ReadAsStringAsync());
    }

    private static async Task<JsonElement> GetAsync(Uri silo, string path)
    {
        using JsonDocument response = JsonDocument.Parse(await Http.GetStringAsync(new Uri(silo, path)));
        return response.RootElement.Clone();
    }
}
