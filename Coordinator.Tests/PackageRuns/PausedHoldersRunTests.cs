using Coordinator.Client;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;
using Xunit.Abstractions;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// Pauses thousands of lock holders for longer than their TTL and lets them write after their locks have new holders.
/// Checks that each fencing technique rejects all of these writes.
/// </summary>
/// <remarks>COORDINATOR_HOLDERS_RUN sets the number of holders (scripts/stress/package-runs).</remarks>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class PausedHoldersRunTests(ITestOutputHelper output)
{
    [LongRunFact("COORDINATOR_HOLDERS_RUN", "scripts/stress/package-runs holders")]
    public async Task Every_fencing_technique_rejects_writes_from_a_holder_that_was_paused_past_its_TTL()
    {
        int count = TestRunSize.Of("COORDINATOR_HOLDERS_RUN", 10_000);
        PostgresServer server = new();
        await server.InitializeAsync();
        try
        {
            using TestSiloFolder home = new();
            await using SiloProcess silo = SiloProcess.Start(home);
            await silo.ReadyAsync();
            string database = server.ConnectionString(await server.CreateDatabaseAsync());
            await using GuardedOrders orders = new(database);
            await orders.CreateAsync(count);

            using UserProcess paused = PausedHolders.Start(home.Address.ToString(), database, count);
            await paused.ReadAsync("held");
            UnixSignals.Send(paused.Pid, UnixSignal.Stop);
            LockHandle[] next = await PausedHolders.AcquireAsync(home.Address.ToString(), count);
            await PausedHolders.WriteAllAsync(orders, next, "next", (_, isAccepted) => Assert.True(isAccepted));
            Assert.Equal(count, await orders.CountAsync("next"));

            paused.Write("go on");
            UnixSignals.Send(paused.Pid, UnixSignal.Continue);
            string[] stale = (await paused.ReadAsync("accepted ")).Split(' ')[1..], rejected = (await paused.ReadAsync("refused ")).Split(' ')[1..];
            for (int guard = 0; guard < GuardedOrders.Guards.Length; guard++)
                output.WriteLine($"holders: {GuardedOrders.Guards[guard]}: {rejected[guard]} writes of paused holders rejected, {stale[guard]} accepted");
            Assert.All(stale, one => Assert.Equal("0", one));
            Assert.Equal(count, await orders.CountAsync("next"));
        }
        finally
        {
            await server.DisposeAsync();
        }
    }
}
