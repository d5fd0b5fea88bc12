using System.Net;
using System.Text.Json;
using Coordinator.Installation.Postgres;
using Coordinator.Peers.Startup;
using Coordinator.Tests.Contracts;
using Coordinator.Tests.Control;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Tests the operator commands that save, restore and rebuild a server, by running the real executable.
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class BackupTests
{
    private static readonly HttpClient Http = new();

    [Fact]
    public async Task A_snapshot_saved_from_one_server_can_be_restored_on_a_new_server()
    {
        using TestSiloFolder before = new();
        string file = Path.Combine(before.Folder, "group.snapshot"), token;
        await using (SiloProcess silo = SiloProcess.Start(before))
        {
            await silo.ReadyAsync();
            await Http.PutAsync(new Uri(before.Address, "/v1/config/app/colour"), new StringContent("blue"));
            await Http.PutAsync(new Uri(before.Address, "/v1/config/secrets/a"), new StringContent("swordfish"));
            HttpResponseMessage created = await Http.PostAsJsonAsync(new Uri(before.Address, "/v1/access/tokens"), new { identity = "shop" });
            token = (await created.Content.ReadFromJsonAsync<JsonElement>()).GetProperty("token").GetString()!;

            string saved = await RunAsync(ExitCode.Stopped, "snapshot", "save", file, "--url", before.Address.ToString());
            Assert.Contains("keys           2,", saved, StringComparison.Ordinal);
            string again = await RunAsync(ExitCode.Failed, "snapshot", "save", file, "--url", before.Address.ToString());
            Assert.Contains("already exists", again, StringComparison.Ordinal);
            Assert.Equal([file], Directory.GetFiles(before.Folder));
            await silo.StopAsync();
        }
        Assert.Contains(": valid", await RunAsync(ExitCode.Stopped, "snapshot", "show", file), StringComparison.Ordinal);

        using TestSiloFolder after = new();
        await using SiloProcess restored = SiloProcess.Start(after, "--restore", file, "--hold-back", "1s");
        await restored.ReadyAsync();
        Assert.Equal("blue", await Http.GetStringAsync(new Uri(after.Address, "/v1/config/app/colour")));

        // The snapshot carries the generated key of its secrets, but no access token survives.
        Assert.Equal(0, (await File.ReadAllBytesAsync(file)).AsSpan().Count("swordfish"u8));
        Assert.Equal("swordfish", await Http.GetStringAsync(new Uri(after.Address, "/v1/config/secrets/a")));
        using HttpClient former = new() { DefaultRequestHeaders = { Authorization = new("Bearer", token) } };
        Assert.Equal(HttpStatusCode.Unauthorized, (await former.GetAsync(new Uri(after.Address, "/v1/config/app/colour"))).StatusCode);
        await restored.StopAsync();
        Assert.Contains("--keep-tokens", restored.Output, StringComparison.Ordinal);

        // A second restore must fail, because it would overwrite the data that the first restore created.
        await using SiloProcess twice = SiloProcess.Start(after, "--restore", file);
        Assert.Equal((int)ExitCode.GroupNotStarted, await twice.ExitAsync());
        Assert.Contains("start without --restore", twice.Output, StringComparison.OrdinalIgnoreCase);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task All_groups_can_be_saved_restored_and_rebuilt_together()
    {
        using TestSiloFolder before = new();
        string folder = Path.Combine(before.Folder, "all");
        string[] keys = [.. Enumerable.Range(0, 2).Select(group => NamespacesByGroup.In(group, 2) + "/colour")];
        await using (SiloProcess silo = SiloProcess.Start(before, "--Coordinator:Groups=2"))
        {
            await silo.ReadyAsync();
            foreach (string key in keys)
                await Http.PutAsync(new Uri(before.Address, $"/v1/config/{key}"), new StringContent($"blue {key}"));
            string saved = await RunAsync(ExitCode.Stopped, "snapshot", "save", folder, "--all", "--url", before.Address.ToString());
            Assert.Contains("group 0 of cluster", saved, StringComparison.Ordinal);
            Assert.Contains("group 1 of cluster", saved, StringComparison.Ordinal);
            string again = await RunAsync(ExitCode.Failed, "snapshot", "save", folder, "--all", "--url", before.Address.ToString());
            Assert.Contains("already exists", again, StringComparison.Ordinal);
            Assert.Equal([folder], Directory.GetFileSystemEntries(before.Folder).Where(path => path != before.DataFolder));
            await silo.StopAsync();
        }
        Assert.Equal(2, (await RunAsync(ExitCode.Stopped, "snapshot", "show", folder)).Split(": valid").Length - 1);

        using TestSiloFolder after = new();
        await using (SiloProcess fewer = SiloProcess.Start(after, "--restore", folder))
        {
            Assert.Equal((int)ExitCode.BadSnapshot, await fewer.ExitAsync());
            Assert.Contains("group 1 is also present, but Coordinator:Groups is 1", fewer.Output, StringComparison.Ordinal);
        }
        await using (SiloProcess restored = SiloProcess.Start(after, "--Coordinator:Groups=2", "--restore", folder, "--hold-back", "1s"))
        {
            await restored.ReadyAsync();
            foreach (string key in keys)
                Assert.Equal($"blue {key}", await Http.GetStringAsync(new Uri(after.Address, $"/v1/config/{key}")));
            await restored.StopAsync();
        }

        string rebuilt = Path.Combine(after.Folder, "rebuilt");
        Assert.Contains(
            "A quorum remains", await RunAsync(ExitCode.Failed, "recover", "rebuild", rebuilt, "--data", after.DataFolder, "--all"),
            StringComparison.Ordinal);
        await LosePeersAsync(after);
        string plan = await RunAsync(ExitCode.Stopped, "recover", "plan", "--all", "--data", after.DataFolder);
        Assert.Equal(2, plan.Split("1 of 3 voters remain").Length - 1);
        await RunAsync(ExitCode.Stopped, "recover", "rebuild", rebuilt, "--data", after.DataFolder, "--all", "--yes", plan.Split(' ', ',')[1]);
        string shown = await RunAsync(ExitCode.Stopped, "snapshot", "show", rebuilt);
        Assert.Equal(2, shown.Split(", 1 keys,").Length - 1);
    }

    [Fact]
    public async Task A_corrupt_snapshot_file_is_rejected_with_the_reason_and_creates_no_group()
    {
        using TestSiloFolder home = new();
        string file = Path.Combine(home.Folder, "group.snapshot");
        await File.WriteAllTextAsync(file, new string('x', 500));
        Assert.Contains("signature of a snapshot file", await RunAsync(ExitCode.BadSnapshot, "snapshot", "show", file), StringComparison.Ordinal);
        await using SiloProcess silo = SiloProcess.Start(home, "--restore", file);
        Assert.Equal((int)ExitCode.BadSnapshot, await silo.ExitAsync());
        await using SiloProcess missing = SiloProcess.Start(home, "--restore", file + "t");
        Assert.Equal((int)ExitCode.Failed, await missing.ExitAsync());
        Assert.False(Directory.Exists(home.DataFolder));
    }

    [Fact]
    public async Task A_stopped_server_that_lost_two_of_its_peers_is_rebuilt_from_its_data_directory()
    {
        using TestSiloFolder home = new();
        await using (SiloProcess silo = SiloProcess.Start(home))
        {
            await silo.ReadyAsync();
            await Http.PutAsync(new Uri(home.Address, "/v1/config/app/colour"), new StringContent("blue"));
            string running = await RunAsync(ExitCode.DataFolderInUse, "recover", "plan", "--data", home.DataFolder);
            Assert.Contains(home.DataFolder, running, StringComparison.Ordinal);
            await silo.StopAsync();
        }
        string file = Path.Combine(home.Folder, "rebuilt.snapshot");
        string whole = await RunAsync(ExitCode.Failed, "recover", "rebuild", file, "--data", home.DataFolder);
        Assert.Contains("A quorum remains", whole, StringComparison.Ordinal);

        await LosePeersAsync(home);
        string plan = await RunAsync(ExitCode.Stopped, "recover", "plan", "--data", home.DataFolder);
        Assert.Contains("1 of 3 voters remain", plan, StringComparison.Ordinal);
        Assert.Contains("unknown: any later entries on peers", plan, StringComparison.Ordinal);
        string cluster = plan.Split(' ', ',')[1];
        CoordctlResult reported = await new CoordctlRunner("").RunAsync("recover", "plan", "--data", home.DataFolder, "--json");
        JsonElement json = JsonElement.Parse(reported.Output);
        Assert.Equal(
            (cluster, false, "[2,3]", 1),
            (json.GetProperty("clusterId").GetString(), json.GetProperty("hasQuorum").GetBoolean(),
                json.GetProperty("lostVoters").GetRawText(), json.GetProperty("survivors").GetArrayLength()));

        await RunAsync(ExitCode.Failed, "recover", "rebuild", file, "--data", home.DataFolder, "--yes", Guid.Empty.ToString());
        Assert.False(File.Exists(file));
        await RunAsync(ExitCode.Stopped, "recover", "rebuild", file, "--data", home.DataFolder, "--yes", cluster);
        Assert.Contains($"cluster        {cluster}", await RunAsync(ExitCode.Stopped, "snapshot", "show", file), StringComparison.Ordinal);

        File.Delete(file);
        reported = await new CoordctlRunner("").RunAsync("recover", "rebuild", file, "--data", home.DataFolder, "--yes", cluster, "--json");
        Assert.Equal(file, JsonElement.Parse(reported.Output).GetProperty("file").GetString());
    }

    [Theory]
    [InlineData("snapshot")]
    [InlineData("snapshot", "save")]
    [InlineData("snapshot", "show", "a", "b")]
    [InlineData("snapshot", "save", "a", "--all", "--group", "1")]
    [InlineData("recover", "plan")]
    [InlineData("recover", "plan", "--all")]
    [InlineData("recover", "plan", "--data", "a", "--all", "--group", "1")]
    [InlineData("recover", "plan", "--data")]
    [InlineData("recover", "rebuild")]
    public async Task Invalid_arguments_print_the_usage(params string[] words) =>
        Assert.Contains("snapshot save FILE", await RunAsync(ExitCode.BadOptions, words), StringComparison.Ordinal);

    [Theory]
    [InlineData("recover", "plan", "--data", "a", "--data")]
    [InlineData("recover", "rebuild", "file", "--all", "--data", "a", "--data")]
    public async Task Coordctl_rejects_a_repeated_recover_option_without_a_value(params string[] words)
    {
        CoordctlResult result = await new CoordctlRunner("").RunAsync(words);

        Assert.Equal(2, result.Code);
        Assert.Contains("--data requires a value", result.Error, StringComparison.Ordinal);
    }

    // Deletes two of the three peers from the database, as a lost disk would. The server is stopped, so this method
    // starts its private PostgreSQL temporarily.
    private static async Task LosePeersAsync(TestSiloFolder home)
    {
        using PrivatePostgres postgres = PrivateServer.Of(home);
        try
        {
            await using Npgsql.NpgsqlConnection connection = new(await postgres.StartAsync(CancellationToken.None) + ";Pooling=false");
            await connection.OpenAsync();
            await using var command = new Npgsql.NpgsqlCommand("DELETE FROM coordinator.peer WHERE peer_id > 1", connection);
            await command.ExecuteNonQueryAsync();
        }
        finally
        {
            await postgres.StopAsync();
        }
    }

    private static Task<string> RunAsync(ExitCode expected, params string[] words) => OperatorProgram.RunAsync(expected, words);
}
