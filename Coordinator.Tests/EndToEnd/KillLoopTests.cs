using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Client;
using Coordinator.Tests.Postgres;
using Xunit.Abstractions;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Kills a server with SIGKILL repeatedly under client load. Acknowledged writes must survive, tokens must increase,
/// client histories must be linearizable, and no worker may hang. COORDINATOR_KILLS sets the number of kills
/// (scripts/stress/kill-loop sets it). With COORDINATOR_POOLER, the server uses PgBouncer (scripts/stress/pooler-run).
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
[Trait("Category", "Processes")]
public sealed class KillLoopTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Killing_a_server_repeatedly_under_load_loses_no_acknowledged_write()
    {
        if (PgBouncer.ModeOfRun is not { } mode)
        {
            await KillRepeatedlyAsync();
            return;
        }

        PostgresServer server = new();
        await server.InitializeAsync();
        try
        {
            await using PgBouncer pooler = await PgBouncer.StartAsync(server, mode, PgBouncer.Forgetful);
            await KillRepeatedlyAsync("--ConnectionStrings:Coordinator", pooler.ConnectionString(await server.CreateDatabaseAsync()));
        }
        finally
        {
            await server.DisposeAsync();
        }
    }

    private async Task KillRepeatedlyAsync(params string[] args)
    {
        int kills = TestRunSize.Of("COORDINATOR_KILLS", 1);
        int seed = TestSeeds.FromSet(0, 1).Single();
        var random = new Random(seed);
        using TestSiloFolder home = new();
        SiloProcess silo = SiloProcess.Start(home, args);
        try
        {
            await silo.ReadyAsync();
            await using CoordinatorClient client = ClientOf(home);
            await using ChaosWorkloadRunner load = new(() => ClientOf(home), seed, "killed", pauseMaxMs: 1, holdersLeave: true);
            await load.StartAsync();
            for (int kill = 1; kill <= kills; kill++)
            {
                await load.ServesEveryoneAsync();
                await Task.Delay(random.Next(300));
                await silo.KillAsync();
                await silo.DisposeAsync();
                silo = SiloProcess.Start(home, args);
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

    private static CoordinatorClient ClientOf(TestSiloFolder home) => new(new CoordinatorClientOptions
    {
        Endpoints = [home.Address.ToString()],
        RequestTimeout = TimeSpan.FromSeconds(60),
        // The TTL outlasts any restart, so a lock changes owner only when it is released or its client shuts down.
        SessionTtl = TimeSpan.FromSeconds(60),
    });
}
