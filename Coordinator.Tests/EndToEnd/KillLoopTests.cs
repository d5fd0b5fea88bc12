using Coordinator.Client;
using Coordinator.Tests.EndToEnd.Chaos;
using Xunit.Abstractions;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Kills a server with SIGKILL repeatedly under client load. Acknowledged writes must survive, tokens must increase,
/// client histories must be linearizable, and no worker may hang. COORDINATOR_KILLS sets the number of kills
/// (scripts/kill-loop sets it).
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class KillLoopTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Killing_a_server_repeatedly_under_load_loses_no_acknowledged_write()
    {
        int kills = RunSize.Of("COORDINATOR_KILLS", 1);
        int seed = Random.Shared.Next();
        var random = new Random(seed);
        using SiloHome home = new();
        SiloProcess silo = SiloProcess.Start(home);
        try
        {
            await silo.ReadyAsync();
            await using CoordinatorClient client = ClientOf(home);
            await using ChaosLoad load = new(() => ClientOf(home), seed, "killed", pauseMaxMs: 1, holdersLeave: true);
            await load.StartAsync();
            for (int kill = 1; kill <= kills; kill++)
            {
                await load.ServesEveryoneAsync();
                await Task.Delay(random.Next(300));
                await silo.KillAsync();
                await silo.DisposeAsync();
                silo = SiloProcess.Start(home);
                await silo.ReadyAsync();
                await load.Ledger.CheckAsync(client);
                if (kill % 20 == 0)
                    load.NextRound();
            }
            await load.ServesEveryoneAsync();
            output.WriteLine($"{kills} kills (seed {seed}): {await load.EndAsync()}");
            await silo.StopAsync();
        }
        finally
        {
            await silo.DisposeAsync();
        }
    }

    private static CoordinatorClient ClientOf(SiloHome home) => new(new CoordinatorClientOptions
    {
        Endpoints = [home.Address.ToString()],
        RequestTimeout = TimeSpan.FromSeconds(60),
        // The TTL outlasts any restart, so a lock changes owner only when it is released or its client shuts down.
        SessionTtl = TimeSpan.FromSeconds(60),
    });
}
