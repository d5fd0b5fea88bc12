using System.Diagnostics;
using System.Globalization;
using System.Text.Json;

namespace Coordinator.Benchmarks;

/// <summary>
/// Measures the CPU and memory use of an idle cluster of three silos, each with its own PostgreSQL, first with one
/// group and then with many.
/// </summary>
internal static class IdleBenchmark
{
    /// <summary>
    /// The delay before measuring, which lets the groups become idle and the databases complete their cleanup after
    /// startup.
    /// </summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan MaxSpreadTime = TimeSpan.FromMinutes(10);

    public static async Task<int> RunAsync(string[] args)
    {
        (int groups, int seconds) = (1000, 60);
        for (int i = 0; i < args.Length; i += 2)
        {
            bool isNumber = i + 1 < args.Length
                && int.TryParse(args[i + 1], NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number is > 0 and <= 1024
                && (args[i] == "--groups" ? groups = number : args[i] == "--seconds" ? seconds = number : 0) != 0;
            if (!isNumber)
            {
                Console.Error.WriteLine("idle accepts --groups N and --seconds N, each from 1 to 1024.");
                return 2;
            }
        }
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("idle requires Linux, because it reads /proc.");
            return 2;
        }
        Console.WriteLine($"{"groups",8} {"start s",9} {"balance s",9} {"silos % of a core",19} {"PostgreSQL % of a core",23} {"MiB per silo",12}");
        double one = await MeasureAsync(1, TimeSpan.FromSeconds(seconds));
        double many = await MeasureAsync(groups, TimeSpan.FromSeconds(seconds));
        if (groups > 1)
            Console.WriteLine($"{(many - one) * 1024 / (groups - 1):F0} KiB per peer (each silo has one peer per group)");
        return 0;
    }

    /// <summary>Measures an idle cluster with the given number of groups.</summary>
    /// <returns>The average resident memory per silo in MiB.</returns>
    private static async Task<double> MeasureAsync(int groups, TimeSpan duration)
    {
        List<SiloUnderTest> silos = [];
        try
        {
            long startedAt = Stopwatch.GetTimestamp();
            silos.AddRange(SiloCluster.BeginLinked(groups));
            await Task.WhenAll(silos.Select(silo => silo.ReadyAsync()));
            double start = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
            if (groups > 1)
                await SpreadAsync(silos[0]);
            double spread = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
            await Task.Delay(SettleTime);

            int[][] servers = [.. silos.SelectMany(silo => PostgresServer.FindAll(silo.DataFolder)).Select(server => ProcessUsageReader.Tree(server.Pid))];
            long from = Stopwatch.GetTimestamp();
            TimeSpan silosBefore = ProcessUsageReader.Of(silos.Select(silo => silo.Pid)), serversBefore =
                ProcessUsageReader.Of(servers.SelectMany(pids => pids));
            await Task.Delay(duration);
            TimeSpan passed = Stopwatch.GetElapsedTime(from);
            TimeSpan ofSilos = ProcessUsageReader.Of(silos.Select(silo => silo.Pid)) - silosBefore;
            TimeSpan ofServers = ProcessUsageReader.Of(servers.SelectMany(pids => pids)) - serversBefore;
            double mebibytes = silos.Average(silo => ProcessUsageReader.ResidentBytes(silo.Pid)) / (1 << 20);
            Console.WriteLine(
                $"{groups,8} {start,9:F1} {spread,9:F1} {100 * (ofSilos / passed),19:F2} {100 * (ofServers / passed),23:F2} {mebibytes,12:F0}");
            return mebibytes;
        }
        finally
        {
            await Task.WhenAll(silos.Select(silo => silo.DisposeAsync().AsTask()));
        }
    }

    /// <summary>
    /// Waits until leader balancing has finished, which is when the leader counts of the silos differ by at most one.
    /// </summary>
    private static async Task SpreadAsync(SiloUnderTest silo)
    {
        using var http = new HttpClient();
        using var timeout = new CancellationTokenSource(MaxSpreadTime);
        while (true)
        {
            using JsonDocument status = JsonDocument.Parse(await http.GetStringAsync(new Uri(silo.Address + "/v1/status"), timeout.Token));
            int[] leads = [.. status.RootElement.GetProperty("silos").EnumerateArray().Select(one => one.GetProperty("leads").GetInt32())];
            if (leads.Max() - leads.Min() < 2)
                return;
            await Task.Delay(TimeSpan.FromSeconds(1), timeout.Token);
        }
    }
}
