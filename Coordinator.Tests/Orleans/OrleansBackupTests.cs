using Coordinator.Peers.Startup;
using Coordinator.Tests.Contracts;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Orleans;

/// <summary>
/// Tests the operator commands with the real executable, for an Orleans host that keeps all peers in one database.
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class OrleansBackupTests : IAsyncLifetime
{
    private const int Groups = 2;
    private static readonly HttpClient Http = new();
    private static readonly string[] Keys = [.. Enumerable.Range(0, Groups).Select(group => NamespacesByGroup.In(group, Groups) + "/colour")];

    private readonly PostgresServer _server = new();
    // The first TestSiloFolder provides the silo's folder and HTTP port. The other two only reserve its Orleans ports.
    private readonly TestSiloFolder[] _homes = [new(), new(), new()];

    private TestSiloFolder Home => _homes[0];

    public Task InitializeAsync() => _server.InitializeAsync();

    public async Task DisposeAsync()
    {
        foreach (TestSiloFolder home in _homes)
            home.Dispose();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task Snapshots_saved_from_an_Orleans_host_can_be_restored_into_a_new_database_exactly_once()
    {
        string before = await _server.CreateDatabaseAsync(), after = await _server.CreateDatabaseAsync();
        string folder = Path.Combine(Home.Folder, "all");
        string[] plan = ["recover", "plan", "--all", "--database", _server.ConnectionString(before)];
        await using (SiloProcess silo = Start(before))
        {
            await silo.ReadyAsync();
            foreach (string key in Keys)
                await Http.PutAsync(new Uri(Home.Address, $"/v1/config/{key}"), new StringContent($"blue {key}"));
            await OperatorProgram.RunAsync(ExitCode.Stopped, "snapshot", "save", folder, "--all", "--url", Home.Address.ToString());
            Assert.Contains("is in use", await OperatorProgram.RunAsync(ExitCode.Failed, plan), StringComparison.Ordinal);
            await silo.StopAsync();
        }
        string planned = await OperatorProgram.RunAsync(ExitCode.Stopped, plan);
        Assert.Equal(Groups, planned.Split("3 of 3 voters remain").Length - 1);

        await using (SiloProcess fewer = Start(after, "--Coordinator:Groups=1", "--restore", folder))
            Assert.Equal((int)ExitCode.BadSnapshot, await fewer.ExitAsync());
        await CheckAsync(after, "--restore", folder, "--hold-back", "1s");
        await using (SiloProcess twice = Start(after, "--restore", folder, "--hold-back", "1s"))
        {
            Assert.Equal((int)ExitCode.GroupNotStarted, await twice.ExitAsync());
            Assert.Contains("start without --restore", twice.Output, StringComparison.OrdinalIgnoreCase);
        }
        await CheckAsync(after);
    }

    [Fact]
    public async Task Recovery_with_one_database_per_peer_requires_naming_the_surviving_databases()
    {
        string file = Path.Combine(Home.Folder, "silo.json");
        await File.WriteAllTextAsync(
            file,
            """
            {
              "ConnectionStrings": { "Coordinator": "Host=d" },
              "Coordinator": { "Host": "Orleans", "Orleans": { "Databases": { "a": "Host=a", "b": "Host=b", "c": "Host=c" } } }
            }
            """);
        Assert.Contains(
            "Specify each remaining database with --database", await OperatorProgram.RunAsync(ExitCode.Failed, "recover", "plan", "--config", file),
            StringComparison.Ordinal);
    }

    private async Task CheckAsync(string database, params string[] args)
    {
        await using SiloProcess silo = Start(database, args);
        await silo.ReadyAsync();
        foreach (string key in Keys)
            Assert.Equal($"blue {key}", await Http.GetStringAsync(new Uri(Home.Address, $"/v1/config/{key}")));
        await silo.StopAsync();
    }

    private SiloProcess Start(string database, params string[] args) => SiloProcess.Start(
        Home,
        new SiloStartOptions
        {
            Environment = new()
            {
                ["ConnectionStrings__Coordinator"] = _server.ConnectionString(database),
                ["Coordinator__Host"] = "Orleans",
                ["Coordinator__Groups"] = $"{Groups}",
                ["Coordinator__Orleans__Endpoint"] = $"127.0.0.1:{_homes[1].Port}",
                ["Coordinator__Orleans__GatewayPort"] = $"{_homes[2].Port}",
            },
        },
        args);
}
