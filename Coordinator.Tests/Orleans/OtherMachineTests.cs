using Coordinator.Peers.Startup;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Orleans;

/// <summary>
/// Tests silos on two machines that share one database. Separate network and PID namespaces simulate the machines.
/// </summary>
[Collection(ClusterProcessCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class OtherMachineTests : IAsyncLifetime
{
    private const string Address = "10.99.0.2";

    private readonly PostgresServer _server = new();

    public Task InitializeAsync() => _server.InitializeAsync();

    public Task DisposeAsync() => _server.DisposeAsync();

    [FactWithContainers]
    public async Task A_silo_that_is_reachable_only_from_its_own_machine_is_not_declared_dead_by_another_machine()
    {
        using TestSiloFolder home = new(), other = new();
        Dictionary<string, string> environment = new()
        {
            ["ConnectionStrings__Coordinator"] = _server.ConnectionString(await _server.CreateDatabaseAsync()),
        };
        await using SiloProcess first = SiloProcess.Start(home, new SiloStartOptions { Environment = environment });
        await first.ReadyAsync();
        await using SiloProcess second = SiloProcess.Start(
            other,
            new SiloStartOptions
            {
                Environment = environment,
                WithoutDefaultArgs = true,
                Launcher =
                [
                    "unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
                    $"ip link set lo up && ip address add {Address}/32 dev lo && exec \"$0\" \"$@\"",
                ],
            },
            "--data", other.DataFolder, "--listen", $"http://{Address}:{other.Port}", "--allow-insecure", "true");
        int code = await second.ExitAsync();
        Assert.True(code == (int)ExitCode.AddressUnavailable, second.Output);
        // The message names the silo that needs a different address.
        Assert.Contains("127.0.0.1:", second.Output, StringComparison.Ordinal);
        Assert.Contains("Coordinator:Orleans:Endpoint", second.Output, StringComparison.Ordinal);
        Assert.False(first.HasExited, first.Output);
        Assert.Equal(System.Net.HttpStatusCode.OK, await first.GetStatusAsync("/health/ready"));
        await first.StopAsync();
    }
}
