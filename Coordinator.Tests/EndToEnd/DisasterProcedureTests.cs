using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Coordinator.Client;
using Coordinator.Peers.Startup;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Tests.Control;
using Coordinator.Tests.Documentation;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Runs the disaster procedures with real servers, using the commands on the backup page.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed partial class DisasterProcedureTests(PostgresServer postgres) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    private const string ServerCommand = "dotnet run --project Coordinator.Silo -- ";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);
    private static readonly HttpClient Http = new();

    private readonly TestSiloFolder[] _homes = [new(), new(), new()];
    private readonly List<SiloProcess> _servers = [];
    private PostgresServer[] _postgres = [];
    private string[] _databases = [];

    public async Task InitializeAsync()
    {
        // A peer restarts without the other voters only if it has a durability marker on another PostgreSQL server.
        _postgres = [postgres, postgres, await postgres.OtherAsync()];
        await UseEmptyDatabasesAsync();
    }

    public async Task DisposeAsync()
    {
        foreach (SiloProcess server in _servers)
            await server.DisposeAsync();
        foreach (TestSiloFolder home in _homes)
            home.Dispose();
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Rolled_back_databases_become_a_new_cluster_even_if_a_server_without_the_files_starts_first()
    {
        SiloProcess old = await StartAsync(0);
        long token = await WriteAsync(old);
        await old.StopAsync();
        string[] restore = ServerArgumentsOf("Restore several servers");
        Assert.Equal((int)ExitCode.GroupNotStarted, await Start(1, restore).ExitAsync());

        await RunAsync("All databases were restored");
        await UseEmptyDatabasesAsync();
        SiloProcess withoutFiles = Start(1, restore);
        await withoutFiles.WroteAsync("waits for another server");
        Assert.False(await DatabaseContents.HasClusterAsync(postgres.ConnectionString(_databases[0])));
        await Start(0, restore).ReadyAsync();
        await withoutFiles.ReadyAsync();

        await AssertRestoredAsync(withoutFiles, token);
    }

    [Theory]
    [Trait("Category", "Extended")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_saved_snapshot_and_the_survivor_of_a_lost_quorum_are_restored(bool losesQuorum)
    {
        SiloProcess old = Start(0, "--Coordinator:Peers", "3");
        await old.ReadyAsync();
        long token = await WriteAsync(old);
        await RunAsync("Save a snapshot");
        if (losesQuorum)
        {
            await old.KillAsync();
            await using NpgsqlConnection connection = await old.Home.ConnectAsync();
            await using NpgsqlCommand lose = new(
                "DELETE FROM coordinator.peer WHERE peer_id <> (SELECT peer_id FROM coordinator.peer ORDER BY last_index DESC LIMIT 1)", connection);
            await lose.ExecuteNonQueryAsync();
            await connection.CloseAsync();
            await RunAsync("Recover from a lost quorum");
            File.Move(Path.Combine(old.Home.Folder, "rebuilt.snapshot"), Path.Combine(old.Home.Folder, "group.snapshot"), overwrite: true);
        }
        else
        {
            await old.StopAsync();
        }

        SiloProcess restored = Start(0, ServerArgumentsOf("Restore a backup"));
        try
        {
            await restored.ReadyAsync();
            await AssertRestoredAsync(restored, token);
        }
        finally
        {
            // The test folder would not stop the PostgreSQL of another data directory.
            await restored.StopAsync();
        }
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Neither_a_clone_nor_the_replaced_database_joins_the_membership()
    {
        SiloProcess server = await StartAsync(0);
        await server.WroteAsync("membership is now stored");
        await WriteAsync(server);
        await server.StopAsync();
        string replaced = _databases[0], clone = _databases[0] = await postgres.CreateDatabaseAsync();
        await postgres.RestoreAsync(clone, await postgres.DumpAsync(_databases[1]));

        server = await StartAsync(0);
        await server.WroteAsync("It contains the data of database b");
        await postgres.DropDatabaseAsync(clone);
        await postgres.ExecuteAsync($"CREATE DATABASE {clone}");
        await UntilAsync(async () => (await new CoordctlRunner($"{server.Home.Address}").SendRequestAsync("peers", "add", "--replaces", "1")).Code == 0);
        await server.WroteAsync("membership is now stored");

        _databases[0] = replaced;
        SiloProcess returned = await StartAsync(1);
        await returned.WroteAsync("The cluster uses another database under this name");
        await UntilAsync(async () => (int)JsonNode.Parse(
            await Http.GetStringAsync(new Uri(server.Home.Address, "/v1/status")))!["groups"]![0]!["votersCaughtUp"]! == 3);
        // The returned server now leads, and therefore decides which databases store the membership.
        await server.StopAsync();
        await WriteAsync(returned);
        _databases[0] = clone;
        await StartAsync(2);
        Assert.Equal(0, returned.LinesWith("membership is now stored"));
    }

    private static string CommandsOf(string heading)
    {
        string section = new Page("docs/operations/backup.md").Text.Split($"# {heading}\n")[1].Split("\n#")[0];
        Assert.Matches(ShellBlock(), section);
        return string.Concat(ShellBlock().Matches(section).Select(block => block.Groups[1].Value)).Trim();
    }

    private static string[] ServerArgumentsOf(string heading)
    {
        Assert.StartsWith(ServerCommand, CommandsOf(heading), StringComparison.Ordinal);
        return CommandsOf(heading)[ServerCommand.Length..].Split(' ');
    }

    private static CoordinatorClient ClientOf(SiloProcess server) =>
        new(new CoordinatorClientOptions { Endpoints = [$"{server.Home.Address}"], SessionTtl = WaitTimeout, RequestTimeout = WaitTimeout });

    /// <summary>Writes a setting, and returns a new fencing token.</summary>
    private static async Task<long> WriteAsync(SiloProcess server)
    {
        await using CoordinatorClient client = ClientOf(server);
        await client.Configuration.PutAsync("color", "blue");
        await using LockHandle held = await client.Locks.AcquireAsync("orders", WaitTimeout);
        return held.FencingToken;
    }

    private async Task AssertRestoredAsync(SiloProcess server, long earlierToken)
    {
        await using CoordinatorClient client = ClientOf(server);
        Assert.Equal("blue", (await client.Configuration.GetAsync("color"))?.GetString());
        Assert.Equal(ErrorCodes.GrantsHeldBack, (await Assert.ThrowsAsync<CoordinatorException>(() => client.Locks.TryAcquireAsync("orders"))).Code);
        await RunAsync("Grace period");
        Assert.True(await WriteAsync(server) > earlierToken);
    }

    /// <summary>Runs a section's commands on the first machine, and types the cluster ID that they show.</summary>
    private async Task RunAsync(string heading)
    {
        string commands = CommandsOf(heading).Replace("http://127.0.0.1:7400", $"{_homes[0].Address}", StringComparison.Ordinal);
        ProcessStartInfo start = new("sh", ["-ec", $"exec 2>&1; coordctl() {{ dotnet \"$0\" \"$@\" --timeout 60s; }}\n{commands}", CoordctlRunner.File])
        {
            WorkingDirectory = _homes[0].Folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            Environment = { ["COORDINATOR_ENDPOINTS"] = $"{_homes[0].Address}" },
        };
        for (int i = 0; i < _databases.Length; i++)
            start.Environment[$"DB{i + 1}"] = _postgres[i].ConnectionString(_databases[i]);
        using Process shell = Process.Start(start)!;
        List<string> output = [];
        bool hasTyped = false;
        while (await shell.StandardOutput.ReadLineAsync() is { } line)
        {
            output.Add(line);
            if (hasTyped || !line.EndsWith("voters remain", StringComparison.Ordinal))
                continue;
            await shell.StandardInput.WriteLineAsync(line.Split(' ', ',')[1]);
            hasTyped = true;
        }
        await shell.WaitForExitAsync();
        Assert.True(shell.ExitCode == 0, string.Join('\n', output));
    }

    private async Task UseEmptyDatabasesAsync() =>
        _databases = [await postgres.CreateDatabaseAsync(), await postgres.CreateDatabaseAsync(), await _postgres[2].CreateDatabaseAsync()];

    private async Task<SiloProcess> StartAsync(int machine)
    {
        SiloProcess server = Start(machine, "--config", "silo.json");
        await server.ReadyAsync();
        return server;
    }

    private SiloProcess Start(int machine, params string[] args)
    {
        TestSiloFolder home = _homes[machine];
        Dictionary<string, string> databases = _databases.Index().ToDictionary(
            one => $"Coordinator:Orleans:Databases:{(char)('a' + one.Index)}", one => _postgres[one.Index].ConnectionString(one.Item));
        File.WriteAllText(Path.Combine(home.Folder, "silo.json"), JsonSerializer.Serialize(databases));
        Dictionary<string, string> environment = new()
        {
            ["Coordinator__Listen"] = $"http://127.0.0.1:{home.Port}",
            ["Coordinator__DataFolder"] = home.DataFolder,
            ["Coordinator__Orleans__Endpoint"] = $"127.0.0.1:{FreePort.Find()}",
        };
        _servers.Add(SiloProcess.Start(home, new SiloStartOptions { WithoutDefaultArgs = true, Environment = environment }, args));
        return _servers[^1];
    }

    [GeneratedRegex("```sh\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex ShellBlock();
}
