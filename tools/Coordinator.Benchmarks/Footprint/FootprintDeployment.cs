using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;
using Npgsql;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>The instances of one application, which has its own database on the shared PostgreSQL server.</summary>
/// <param name="program">Another build of this program, or <see langword="null"/> for this build.</param>
internal sealed class FootprintDeployment(string kind, string? program, PostgresPrimaryStandbyPair database, PostgresActivityMonitor server) : IAsyncDisposable
{
    private readonly List<FootprintAppProcess> _instances = [];
    private int _started;

    public string Name => program is null ? kind : $"Baseline{kind}";

    /// <summary>The running instances. With Coordinator, the first one is the primary instance.</summary>
    public IReadOnlyList<FootprintAppProcess> Instances => _instances;

    /// <summary>The CPU time from process start to the first lock, in the start that followed a stop.</summary>
    public TimeSpan StartCpu { get; private set; }

    private string ConnectionString => new NpgsqlConnectionStringBuilder(database.ConnectionString) { Database = Name }.ConnectionString;

    public async Task StartAsync()
    {
        await server.ExecuteAsync($"CREATE DATABASE \"{Name}\"");
        await AddInstanceAsync();
        await AddInstanceAsync();
    }

    /// <summary>Stops the first instance, and returns the longest lock of the second in milliseconds.</summary>
    public async Task<string> MeasureHandoverAsync()
    {
        FootprintAppProcess first = _instances[0];
        _instances.Remove(first);
        Task<string> longest = _instances[0].Process.RequestAsync("longest 2");
        await first.Process.DisposeAsync();
        return await longest;
    }

    /// <summary>
    /// Measures the seconds from the start of a process to its first lock, first after all instances have stopped and
    /// then after the only instance was killed.
    /// </summary>
    public async Task<double[]> MeasureRestartsAsync(CancellationToken stopped)
    {
        await StopAsync();
        TimeSpan afterStop = await AddInstanceAsync();
        StartCpu = ProcessUsageReader.Of([_instances[0].Process.Pid]);
        await _instances[0].Process.SignalAsync("KILL");
        await StopAsync();
        using TcpListener? oldAddress = kind == nameof(InstanceConnections.Direct) ? await HideKilledInstanceAsync(stopped) : null;
        TimeSpan afterKill = await AddInstanceAsync();
        await StopAsync();
        return [afterStop.TotalSeconds, afterKill.TotalSeconds];
    }

    public ValueTask DisposeAsync() => new(StopAsync());

    private async Task StopAsync()
    {
        foreach (FootprintAppProcess instance in Enumerable.Reverse(_instances))
            await instance.Process.DisposeAsync();
        _instances.Clear();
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
