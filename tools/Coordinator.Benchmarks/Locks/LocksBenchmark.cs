using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Npgsql;

namespace Coordinator.Benchmarks.Locks;

/// <summary>
/// Compares the speed, resource use and failure behavior of three lock implementations: DistributedLock.Postgres,
/// Coordinator running inside the application, and a dedicated Coordinator cluster.
/// </summary>
internal static class LocksBenchmark
{
    private const int Seconds = 5;
    private static readonly int[] Workers = [1, 100];

    public static async Task<int> RunAsync(string[] args)
    {
        if (NumberOption.Rounds.Parse("locks", args) is not { } rounds)
            return 2;
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("locks requires Linux, because it reads /proc.");
            return 2;
        }
        return await StopSignals.RunAsync(stopped => RunAsync(rounds, stopped));
    }

    private static async Task RunAsync(int rounds, CancellationToken stopped)
    {
        Console.WriteLine(Machine.Description);
        await using ApplicationDatabase database = await ApplicationDatabase.StartAsync(stopped);
        await using (NpgsqlDataSource source = NpgsqlDataSource.Create(database.ConnectionString + ";Pooling=false"))
        await using (NpgsqlCommand make = source.CreateCommand(
            "CREATE TABLE orders (id integer PRIMARY KEY, writes integer NOT NULL, fence bigint NOT NULL DEFAULT 0); INSERT INTO orders VALUES (42, 0)"))
        {
            await make.ExecuteNonQueryAsync(stopped);
        }
        await using SiloCluster cluster = await SiloCluster.StartAsync(isOrleans: false, stopped);
        string silos = string.Join(',', await cluster.AddressesAsync(stopped));
        string LocksOf(string kind) => kind == LockKind.Cluster ? silos : database.ConnectionString;

        await MeasureAsync(rounds, database, cluster, LocksOf, stopped);
        Console.WriteLine();
        Console.WriteLine("One instance holds a lock while another waits for it:");
        foreach (string kind in LockKind.All)
        {
            foreach (LockTrial trial in LockTrial.Of(kind, database, cluster))
            {
                stopped.ThrowIfCancellationRequested();
                Console.WriteLine($"{kind,-26}{trial.Name,-50}{await trial.RunAsync(kind, LocksOf(kind), database)}");
            }
        }
    }

    private static async Task MeasureAsync(
        int rounds, ApplicationDatabase database, SiloCluster cluster, Func<string, string> locksOf, CancellationToken stopped)
    {
        Dictionary<(string, int), List<(double Rate, double P50)>> measured = [];
        Dictionary<string, (int Connections, double Mebibytes)> costs = [];
        for (int round = 0; round <= rounds; round++)
        {
            for (int turn = 0; turn < LockKind.All.Length; turn++)
            {
                string kind = LockKind.All[(round + turn) % LockKind.All.Length];
                // Start two application instances and measure the second. When Coordinator runs inside the application,
                // the first one becomes the primary instance, which serves the locks.
                await using ApplicationProcess first = await ApplicationProcess.StartAsync(kind, locksOf(kind), database);
                await using ApplicationProcess second = await ApplicationProcess.StartAsync(kind, locksOf(kind), database);
                // Warm up, so that JIT compilation is not measured.
                await second.AskAsync($"measure {Workers[^1]} {Seconds}");
                foreach (int workers in Workers)
                {
                    stopped.ThrowIfCancellationRequested();
                    Task<string> measuring = second.AskAsync($"measure {workers} {Seconds}");
                    await Task.Delay(TimeSpan.FromSeconds(Seconds) / 2, stopped);
                    int connections = await database.CountConnectionsAsync();
                    string[] figures = (await measuring).Split(' ');
                    if (round == 0)
                        continue;
                    if (!measured.TryGetValue((kind, workers), out List<(double, double)>? all))
                        measured[(kind, workers)] = all = [];
                    all.Add((Number(figures[1]), Number(figures[2])));
                    costs[kind] = (connections, ProcessTimes.ResidentBytes(second.Pid) / (double)(1 << 20));
                }
            }
        }

        Console.WriteLine($"Medians of {rounds} alternating rounds of {Seconds} s; times: throughput relative to DistributedLock in the same round");
        Console.WriteLine($"{"",-26}{"workers",8}{"ops/s",9}{"p50 ms",9}{"times",8}");
        foreach (int workers in Workers)
        {
            foreach (string kind in LockKind.All)
            {
                List<(double Rate, double P50)> own = measured[(kind, workers)], beside = measured[(LockKind.DistributedLock, workers)];
                Console.WriteLine(string.Create(
                    CultureInfo.InvariantCulture,
                    $"{kind,-26}{workers,8}{Figures.Median(own.Select(one => one.Rate)),9:F0}{Figures.Median(own.Select(one => one.P50)),9:F1}"
                    + $"{Figures.Median(own.Zip(beside, (a, b) => a.Rate / b.Rate)),8:F2}"));
            }
        }
        Console.WriteLine();
        Console.WriteLine("With 100 workers in one of two instances:");
        Console.WriteLine($"{"",-26}{"connections to the application's database",44}{"MiB of that instance",24}");
        foreach (string kind in LockKind.All)
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{kind,-26}{costs[kind].Connections,44}{costs[kind].Mebibytes,24:F0}"));
        double silos = cluster.SiloPids.Sum(pid => ProcessTimes.ResidentBytes(pid)) / (double)(1 << 20);
        Console.WriteLine(
            string.Create(CultureInfo.InvariantCulture, $"The cluster's three silos use an additional {silos:F0} MiB, and each has its own PostgreSQL."));
    }

    private static double Number(string text) => double.Parse(text, CultureInfo.InvariantCulture);
}
