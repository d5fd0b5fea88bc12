using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Coordinator.Benchmarks.Compare;
using Coordinator.Client;
using Npgsql;

namespace Coordinator.Benchmarks;

/// <summary>
/// Measures how long a default server reloads its state after a failed write. The benchmark closes the server's
/// database connections, as the write timeout does. The results therefore exclude that timeout. Only the peers whose
/// writes fail reload their state, so the report includes their number.
/// </summary>
internal static class ReloadBenchmark
{
    private const int Reloads = 3;

    private static readonly TimeSpan MaxReloadTime = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(3);

    public static async Task<int> RunAsync(string[] args)
    {
        if (NumberOption.Keys.Parse("fill reload", args) is not { } keys)
            return 2;

        Console.WriteLine(MachineDescription.Description);
        Console.WriteLine($"{"keys",9} {"longest write s",16} {"reload s",12} {"CPU s",7}");
        foreach (int count in (int[])[keys / 100, keys / 10, keys])
        {
            await using SiloUnderTest silo = SiloUnderTest.BeginBuild(null);
            await LargeStateBenchmark.FillAsync(silo, count);
            List<Reload> reloads = [];
            for (int i = 0; i < Reloads; i++)
                reloads.Add(await MeasureAsync(silo));

            double Median(Func<Reload, double> figure) => BenchmarkTargetResult.Median(reloads.Select(figure));
            Console.WriteLine(
                $"{count,9} {Median(one => one.LongestWrite),16:F2} {Median(one => one.Seconds),12:F2} {Median(one => one.ProcessorSeconds),7:F1}"
                + $"  (longest writes: {string.Join(' ', reloads.Select(one => $"{one.LongestWrite:F2}"))};"
                + $" reloaded peers: {string.Join(' ', reloads.Select(one => one.Peers))})");
        }

        return 0;
    }

    private static async Task<Reload> MeasureAsync(SiloUnderTest silo)
    {
        using HttpClient http = new();
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [silo.Address], RequestTimeout = MaxReloadTime });
        await client.Configuration.PutAsync("bench/probe", "");
        await Task.Delay(SettleTime);
        long[] epochs = (await ReadPeersAsync(http, silo)).Epochs;
        TimeSpan processorTime = ProcessUsageReader.Of([silo.Pid]);

        await CloseConnectionsAsync(silo);
        Task<TimeSpan> reloaded = WaitForReloadAsync(http, silo, epochs);
        TimeSpan longest = await LongestWriteProbe.UntilAsync(reloaded, () => client.Configuration.PutAsync("bench/probe", ""), PollInterval);

        processorTime = ProcessUsageReader.Of([silo.Pid]) - processorTime;
        int peers = CountReloaded(epochs, (await ReadPeersAsync(http, silo)).Epochs);
        return new Reload(longest.TotalSeconds, (await reloaded).TotalSeconds, processorTime.TotalSeconds, peers);
    }

    private static async Task CloseConnectionsAsync(SiloUnderTest silo)
    {
        await using NpgsqlConnection connection = new($"{PostgresServer.FindAll(silo.DataFolder)[0].ConnectionString("postgres")};Pooling=false");
        await connection.OpenAsync();
        await using NpgsqlCommand close = new("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'coordinator'", connection);
        await close.ExecuteNonQueryAsync();
    }

    /// <summary>Waits until a peer has a new epoch and every peer has applied its log.</summary>
    private static async Task<TimeSpan> WaitForReloadAsync(HttpClient http, SiloUnderTest silo, long[] epochs)
    {
        long startedAt = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(startedAt) < MaxReloadTime)
        {
            await Task.Delay(PollInterval);
            (long[] current, bool areCaughtUp) = await ReadPeersAsync(http, silo);
            if (areCaughtUp && current.Length == epochs.Length && CountReloaded(epochs, current) > 0)
                return Stopwatch.GetElapsedTime(startedAt);
        }

        throw new InvalidOperationException($"The peers did not reload their state and catch up within {MaxReloadTime}.");
    }

    private static int CountReloaded(long[] epochsBefore, long[] epochs) => epochs.Zip(epochsBefore).Count(peer => peer.First > peer.Second);

    private static async Task<(long[] Epochs, bool AreCaughtUp)> ReadPeersAsync(HttpClient http, SiloUnderTest silo)
    {
        const int MaxLag = 10;
        static long Number(JsonElement peer, string name) => long.Parse(peer.GetProperty(name).ToString(), CultureInfo.InvariantCulture);

        using JsonDocument status = JsonDocument.Parse(await http.GetStringAsync(new Uri(silo.Address + "/v1/status")));
        JsonElement group = status.RootElement.GetProperty("groups")[0];
        JsonElement[] peers = [.. group.GetProperty("peers").EnumerateArray()];
        bool areCaughtUp = group.GetProperty("votersCaughtUp").GetInt32() == peers.Length
            && peers.All(peer => Number(peer, "lastIndex") - Number(peer, "appliedIndex") <= MaxLag);
        return ([.. peers.Select(peer => Number(peer, "epoch"))], areCaughtUp);
    }

    private sealed record Reload(double LongestWrite, double Seconds, double ProcessorSeconds, int Peers);
}
