using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks the failure behavior of application instances whose processes are paused or killed.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
[Trait("Category", "Processes")]
public sealed class InstanceProcessGuaranteesTests(PostgresServer server) : InApplicationTest(server)
{
    [Theory]
    [InlineData(nameof(InstanceConnections.Direct))]
    [InlineData(nameof(InstanceConnections.ThroughDatabase))]
    [InlineData(GuaranteesPrograms.OwnSilo)]
    public async Task A_paused_or_killed_instance_loses_its_locks(string host)
    {
        IHost successor = await StartAsync(GuaranteesPrograms.CreateBuilder(ConnectionString, Folder, host));
        await PutAsync(successor, "ready");

        await FailedHolderScenario.RunAsync(Of(successor), $"{ConnectionString}\n{Folder}\n{host}");
    }

    [Theory]
    [InlineData(nameof(InstanceConnections.Direct))]
    [InlineData(nameof(InstanceConnections.ThroughDatabase))]
    [InlineData(GuaranteesPrograms.OwnSilo)]
    public async Task The_guarantees_hold_for_remote_clients_when_the_only_instance_is_killed(string host)
    {
        string url = $"http://127.0.0.1:{FreePort.Find()}";
        string arguments = $"{ConnectionString}\n{Folder}\n{host}\n{url}";
        using UserProcess killed = UserProcess.Start(GuaranteesPrograms.WebApp, arguments);
        UserProcess? restarted = null;
        try
        {
            await killed.ReadAsync("started");
            await using CoordinatorClient first = GuaranteesScenario.Connect($"{url}/coordinator"), second = GuaranteesScenario.Connect($"{url}/coordinator");
            await new GuaranteesScenario(first, second).RunAsync(async () =>
            {
                UnixSignals.Send(killed.Pid, UnixSignal.Kill);
                await killed.FollowAsync(_ => { }).WaitAsync(WaitTimeout);
                // The scenario's next write waits for the start, which can take 35 s in an application's own silo.
                restarted = UserProcess.Start(GuaranteesPrograms.WebApp, arguments);
            });
        }
        finally
        {
            restarted?.Dispose();
        }
    }
}
