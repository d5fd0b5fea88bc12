using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;
using Npgsql;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>The instances of one application, which has its own database on the shared PostgreSQL server.</summary>
/// <param name="program">Another build of this program, or <see langword="null"/> for this build.</param>
internal sealed class FootprintDeployment(string kind, string? program, PostgresPrimaryStandbyPair database, PostgresActivityMonitor server)
{
    private const int LoadSeconds = 3;

    /// <summary>The pause before and after the load. The JIT compiler can still be busy afterward.</summary>
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(4);

    private readonly List<FootprintAppProcess> _instances = [];
    private int _started;

    public string Name => program is null ? kind : $"Baseline{kind}";

    /// <summary>The running instances. With Coordinator, the first one is the primary instance.</summary>
    public IReadOnlyList<FootprintAppProcess> Instances => _instances;

    private string ConnectionString => new NpgsqlConnectionStringBuilder(database.ConnectionString) { Database = Name }.ConnectionString;

    /// <summary>Starts two instances on a new database.</summary>
    public async Task StartAsync()
    {
        await server.ExecuteAsync($"DROP DATABASE IF EXISTS \"{Name}\" WITH (FORCE)");
        await server.ExecuteAsync($"CREATE DATABASE \"{Name}\"");
        await AddInstanceAsync();
        await AddInstanceAsync();
    }

    /// <summary>Starts the application, measures load, a handover and two restarts, and stops it again.</summary>
    public async Task<FootprintRound> MeasureRoundAsync(CancellationToken stopped)
    {
        await StartAsync();
        await Task.Delay(Settle, stopped);
        long[] memory = [.. _instances.Select(instance => ProcessUsageReader.PrivateBytes(instance.Process.Pid))];
        Task<string[]> load = Task.WhenAll(_instances.Select(instance => instance.Process.RequestAsync($"load {LoadSeconds}")));
        Dictionary<string, int> peaks = await server.PeakConnectionsAsync(load);
        int[] connections = [.. _instances.Select(instance => peaks.GetValueOrDefault(instance.Name))];
        double[] rates = [.. (await load).Select(count => double.Parse(count, CultureInfo.InvariantCulture) / LoadSeconds)];

        await Task.Delay(Settle, stopped);
        TimeSpan handover = await MeasureHandoverAsync();
        await StopAsync();
        TimeSpan afterStop = await AddInstanceAsync();
        TimeSpan startCpu = ProcessUsageReader.Of([_instances[0].Process.Pid]);
        return new FootprintRound(memory, connections, rates, handover, afterStop, startCpu, await MeasureStartAfterKillAsync(stopped));
    }

    public async Task StopAsync()
    {
        foreach (FootprintAppProcess instance in Enumerable.Reverse(_instances))
            await instance.Process.DisposeAsync();
        _instances.Clear();
    }

    private async Task<TimeSpan> MeasureHandoverAsync()
    {
        FootprintAppProcess first = _instances[0];
        _instances.Remove(first);
        Task<string> longest = _instances[0].Process.RequestAsync("longest 2");
        await first.Process.DisposeAsync();
        return TimeSpan.FromMilliseconds(long.Parse(await longest, CultureInfo.InvariantCulture));
    }

    private async Task<TimeSpan> MeasureStartAfterKillAsync(CancellationToken stopped)
    {
        await _instances[0].Process.SignalAsync("KILL");
        await StopAsync();
        using TcpListener? oldAddress = kind == nameof(InstanceConnections.Direct) ? await HideKilledInstanceAsync(stopped) : null;
        TimeSpan afterKill = await AddInstanceAsync();
        await StopAsync();
        return afterKill;
    }

    private async Task<TimeSpan> AddInstanceAsync()
    {
        string name = $"{Name}-{++_started}";
        long startedAt = Stopwatch.GetTimestamp();
        string[] arguments = [FootprintBenchmarkApp.Command, kind, $"{ConnectionString};Application Name={name}"];
        _instances.Add(new FootprintAppProcess(name, await ApplicationProcess.StartBuildAsync(program, arguments, database)));
        return Stopwatch.GetElapsedTime(startedAt);
    }

    /// <summary>
    /// Makes the killed instance look as if it ran in another container. Its process cannot be looked up, and its
    /// address never responds. The successor therefore has to use a new address.
    /// </summary>
    private async Task<TcpListener> HideKilledInstanceAsync(CancellationToken stopped)
    {
        await using NpgsqlConnection connection = new(ConnectionString + ";Pooling=false");
        await connection.OpenAsync(stopped);
        await using NpgsqlCommand hide = new(
            "UPDATE coordinator_orleans.member SET host = split_part(host, ' ', 1) || ' other.1.1' WHERE status = 3 RETURNING address || ':' || port",
            connection);
        TcpListener listener = new(IPEndPoint.Parse((string)(await hide.ExecuteScalarAsync(stopped))!));
        listener.Start();
        return listener;
    }
}
