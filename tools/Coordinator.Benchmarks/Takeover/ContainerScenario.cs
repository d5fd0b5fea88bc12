using System.Globalization;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;
using Npgsql;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>The result of one round of a <see cref="ContainerScenario"/>.</summary>
/// <param name="Stall">The longest time for which a healthy instance got no lock, in seconds.</param>
/// <param name="IsKept">Whether all healthy instances kept their locks, leaderships, partitions and job runs.</param>
internal sealed record ContainerResult(double Stall, bool IsKept, long Takeovers);

/// <summary>
/// One routine event among instances in small containers. The old instances start first, so one of them is the primary.
/// They then stop or lose their machine, while the new instances do background work.
/// </summary>
/// <param name="Cores">The CPU limit of each instance.</param>
/// <param name="DrainSeconds">For each old instance, the time that its shutdown takes.</param>
internal sealed record ContainerScenario(string Name, string Description, double Cores, params double[] DrainSeconds)
{
    /// <summary>The time between the start of the instances and the event, in which startup work ends.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan MaxRound = TimeSpan.FromMinutes(6);

    public static IReadOnlyList<ContainerScenario> All { get; } =
    [
        new("empty", "the primary of an empty cluster loses its machine", 0.25, 0) { HasOrders = false, LosesMachine = true },
        new("orders", "the primary loses its machine", 0.25, 0) { LosesMachine = true },
        new("computing", "the primary loses its machine while a job computes", 0.5, 0) { LosesMachine = true, Computes = true },
        new("settings", "the primary stops; 20 MB of settings", 0.25, 0) { SettingsMegabytes = 20 },
        new("blue-green", "three of six instances stop within 4.5 s", 0.25, 0, 2.5, 4.5),
    ];

    private bool HasOrders { get; init; } = true;

    private int SettingsMegabytes { get; init; }

    private bool LosesMachine { get; init; }

    private bool Computes { get; init; }

    /// <param name="program">Another build of this program, or <see langword="null"/> for this build.</param>
    /// <exception cref="NotSupportedException">This machine cannot run the row.</exception>
    public async Task<ContainerResult> RunAsync(PostgresPrimaryStandbyPair database, InstanceConnections mode, string? program, CancellationToken stopped)
    {
        await ProcessIsolation.CheckAsync(stopped);
        string connectionString = new NpgsqlConnectionStringBuilder(database.ConnectionString) { Database = $"containers_{Guid.NewGuid():N}" }.ConnectionString;
        List<ApplicationProcess> instances = [];
        List<CgroupCpuLimiter> limits = [];
        async Task<ApplicationProcess> StartAsync(double drainSeconds, string work)
        {
            // The runtime sizes its thread pool and garbage collector as it would in such a container.
            instances.Add(await ApplicationProcess.StartBuildAsync(
                program, [ContainerBenchmarkApp.Command, connectionString, $"{mode}", drainSeconds.ToString(CultureInfo.InvariantCulture), work], database,
                ["env", "DOTNET_PROCESSOR_COUNT=1", .. ProcessIsolation.Launcher]));
            return instances[^1];
        }

        async Task<ContainerResult> PlayAsync()
        {
            foreach (double seconds in DrainSeconds)
                await StartAsync(seconds, work: "");
            ApplicationProcess[] old = [.. instances];
            await old[0].RequestAsync($"fill {SettingsMegabytes}");
            if (HasOrders)
                await old[0].RequestAsync("orders");
            for (int number = 0; number < old.Length; number++)
                await (await StartAsync(drainSeconds: 0, $"instance-{number}")).RequestAsync("await-work");
            await Task.Delay(SettleTime, stopped);
            limits.AddRange(instances.Select(instance => CgroupCpuLimiter.Apply(instance.Pid, Cores)));
            return await MeasureAsync(old, [.. instances.Except(old)], connectionString, stopped);
        }

        try
        {
            return await PlayAsync().WaitAsync(MaxRound, stopped);
        }
        finally
        {
            limits.ForEach(limit => limit.Dispose());
            foreach (ApplicationProcess instance in instances)
            {
                await instance.KillAsync();
                await instance.DisposeAsync();
            }
        }
    }

    private static async Task<long> ReadTermAsync(string connectionString, CancellationToken stopped)
    {
        await using NpgsqlConnection connection = new(connectionString + ";Pooling=false");
        await connection.OpenAsync(stopped);
        await using NpgsqlCommand read = new("SELECT term FROM coordinator.peer", connection);
        return (long)(await read.ExecuteScalarAsync(stopped))!;
    }

    private async Task<ContainerResult> MeasureAsync(ApplicationProcess[] old, ApplicationProcess[] healthy, string connectionString, CancellationToken stopped)
    {
        foreach (ApplicationProcess instance in healthy)
        {
            await instance.RequestAsync($"hold held/{instance.Pid}");
            if (Computes)
                await instance.RequestAsync("compute");
            await instance.RequestAsync("probe");
        }
        // A failure just before a keep-alive leaves the least time for the takeover.
        await Task.Delay(TimeSpan.FromSeconds(1 + Random.Shared.NextDouble()), stopped);
        long term = await ReadTermAsync(connectionString, stopped);
        await Task.WhenAll(old.Select(instance => instance.SignalAsync(LosesMachine ? "STOP" : "TERM")));
        while (!LosesMachine && !Array.TrueForAll(old, instance => instance.HasExited))
            await Task.Delay(TimeSpan.FromMilliseconds(100), stopped);
        string[] stalls = await Task.WhenAll(healthy.Select(instance => instance.RequestAsync("report")));
        // The first work after a takeover, such as a snapshot, can still delay a keep-alive.
        await Task.Delay(SettleTime, stopped);
        return new ContainerResult(
            stalls.Max(stall => double.Parse(stall, CultureInfo.InvariantCulture)), Array.TrueForAll(healthy, instance => !instance.LostAt.IsCompleted),
            await ReadTermAsync(connectionString, stopped) - term);
    }
}
