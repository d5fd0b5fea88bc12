using Coordinator.Benchmarks.Compare;
using Npgsql;

namespace Coordinator.Benchmarks.Locks;

/// <summary>
/// Compares the speed, resource use and failure behavior of three lock implementations: DistributedLock.Postgres,
/// Coordinator running inside the application, and a dedicated Coordinator cluster.
/// </summary>
internal static class LockComparisonBenchmark
{
    public static async Task<int> RunAsync(string[] args)
    {
        if (!BaselineOption.TryTake(ref args, out string? baseline) || NumberOption.Rounds.Parse("locks", args) is not { } rounds)
            return 2;
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("locks requires Linux, because it reads /proc.");
            return 2;
        }
        return await StopSignals.RunAsync(stopped => RunAsync(rounds, baseline, stopped));
    }

    private static async Task RunAsync(int rounds, string? baseline, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
        if (baseline is not null)
        {
            await LockThroughputBenchmark.CompareAsync(rounds, database, baseline, stopped);
            return;
        }
        await using (NpgsqlDataSource source = NpgsqlDataSource.Create(database.ConnectionString + ";Pooling=false"))
        await using (NpgsqlCommand make = source.CreateCommand(
            "CREATE TABLE orders (id integer PRIMARY KEY, writes integer NOT NULL, fence bigint NOT NULL DEFAULT 0); INSERT INTO orders VALUES (42, 0)"))
        {
            await make.ExecuteNonQueryAsync(stopped);
        }
        await using (SiloCluster orleans = await SiloCluster.StartAsync(isOrleans: true, stopped))
            await LockThroughputBenchmark.MeasureAsync(rounds, database, orleans, stopped);

        // One trial kills the leader's database, and only the cluster host ties a database to a silo.
        await using SiloCluster cluster = await SiloCluster.StartAsync(isOrleans: false, stopped);
        string silos = string.Join(',', await cluster.AddressesAsync(stopped));
        string LocksOf(string kind) => kind == LockImplementation.Cluster ? silos : database.ConnectionString;
        Console.WriteLine();
        Console.WriteLine("One instance holds a lock while another waits for it:");
        foreach (string kind in LockImplementation.All)
        {
            foreach (LockFailureTrialRunner trial in LockFailureTrialRunner.Of(kind, database, cluster))
            {
                stopped.ThrowIfCancellationRequested();
                Console.WriteLine($"{kind,-26}{trial.Name,-50}{await trial.RunAsync(kind, LocksOf(kind), database)}");
            }
        }
    }
}
