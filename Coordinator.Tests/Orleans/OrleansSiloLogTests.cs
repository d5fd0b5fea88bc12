using System.Text.RegularExpressions;
using Coordinator.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Orleans;

/// <summary>Checks the log that an operator sees when running a silo of the Orleans host.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed partial class OrleansSiloLogTests
{
    [Fact]
    public async Task A_normal_start_request_and_stop_log_few_entries_and_no_warnings()
    {
        PostgresServer server = new();
        await server.InitializeAsync();
        using TestSiloFolder home = new(), silos = new(), gateway = new();
        try
        {
            await using SiloProcess silo = SiloProcess.Start(home, new SiloStartOptions
            {
                Environment = new()
                {
                    ["ConnectionStrings__Coordinator"] = server.ConnectionString(await server.CreateDatabaseAsync()),
                    ["Coordinator__Host"] = "Orleans",
                    ["Coordinator__Orleans__Endpoint"] = $"127.0.0.1:{silos.Port}",
                    ["Coordinator__Orleans__GatewayPort"] = $"{gateway.Port}",
                },
            });
            await silo.ReadyAsync();
            await using (CoordinatorClient client = new(home.Address.ToString()))
                await client.Configuration.PutAsync("used", "yes");
            await silo.StopAsync();

            string[] entries = [.. silo.Output.Split('\n').Where(line => Entry().IsMatch(line) && !OfSlowMachine().IsMatch(line))];
            Assert.True(entries.All(line => Entry().Match(line).Groups["level"].Value == "info"), string.Join('\n', entries));
            Assert.InRange(entries.Length, 3, 15);
        }
        finally
        {
            await server.DisposeAsync();
        }
    }

    [GeneratedRegex(@"^\d\d:\d\d:\d\d (?<level>\w+): ")]
    private static partial Regex Entry();

    /// <summary>
    /// Matches warnings that are expected on a slow machine. They come from the Orleans watchdog and scheduler, and
    /// from a leader that stalled or received no responses.
    /// </summary>
    [GeneratedRegex(@" Orleans\.Runtime\.Watchdog\[| Orleans\.[\w.]+\[(100452|101215)\]| Coordinator\.[\w.]+\[(3010|3011|3012)\]")]
    private static partial Regex OfSlowMachine();
}
