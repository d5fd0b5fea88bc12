using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;
using Npgsql;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>The result of one round of a <see cref="ContainerScenario"/>.</summary>
/// <param name="Stall">The longest time for which a healthy instance got no lock, in seconds.</param>
/// <param name="IsKept">Whether all healthy instances kept their locks, leaderships, partitions and job runs.</param>
/// <param name="FreedAfter">The seconds until a lost machine's lock was free, or null if no machine was lost.</param>
internal sealed record ContainerResult(double Stall, bool IsKept, long Takeovers, double? FreedAfter);

/// <summary>
/// The instances of one build that play the rounds of a <see cref="ContainerScenario"/> on one database. Each round
/// starts new instances, so every takeover is the first one of its process.
/// </summary>
/// <param name="program">Another build of this program, or <see langword="null"/> for this build.</param>
internal sealed class ContainerCluster(ContainerScenario scenario, InstanceConnections mode, PostgresPrimaryStandbyPair database, string? program)
    : IAsyncDisposable
{
    /// <summary>The time in which the work that follows a start or a takeover ends.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan MaxRound = TimeSpan.FromMinutes(6);

    private readonly List<ApplicationProcess> _instances = [];
    private readonly List<CgroupCpuLimiter> _limits = [];
    private string? _connectionString;

    /// <exception cref="NotSupportedException">This machine cannot run the scenario.</exception>
    public async Task<ContainerResult> RunRoundAsync(CancellationToken stopped)
    {
        await ProcessIsolation.CheckAsync(stopped);
        _connectionString ??= await database.CreateDatabaseAsync("containers");
        return await PlayAsync(stopped).WaitAsync(MaxRound, stopped);
    }

    public async ValueTask DisposeAsync() => await RemoveAsync([.. _instances]);

    private async Task<ContainerResult> PlayAsync(CancellationToken stopped)
    {
        ApplicationProcess[] old = await PrepareOldInstancesAsync();
        for (int i = 0; i < old.Length; i++)
            await (await StartAsync(drainSeconds: 0, $"work-{Guid.NewGuid():N}")).RequestAsync("await-work");
        await Task.Delay(SettleTime, stopped);
        foreach (ApplicationProcess instance in _instances)
            _limits.Add(CgroupCpuLimiter.Apply(instance.Pid, scenario.Cores));
        ContainerResult result = await MeasureAsync(old, [.. _instances.Except(old)], stopped);
        await RemoveAsync(old);
        return result;
    }

    /// <summary>Returns the old instances, of which the first is the primary.</summary>
    private async Task<ApplicationProcess[]> PrepareOldInstancesAsync()
    {
        bool isNew = _instances.Count == 0;
        // The only survivor of the last round is the primary. Among several survivors, the primary is unknown.
        if (_instances.Count != 1)
        {
            foreach (ApplicationProcess survivor in _instances)
                await survivor.DisposeAsync();
            _instances.Clear();
            foreach (double seconds in scenario.DrainSeconds)
                await StartAsync(seconds, work: "");
        }
        if (isNew)
            await _instances[0].RequestAsync($"fill {scenario.SettingsMegabytes}");
        if (scenario.HasOrders)
            await _instances[0].RequestAsync(isNew ? "orders" : "log");
        return [.. _instances];
    }

    private async Task<ApplicationProcess> StartAsync(double drainSeconds, string work)
    {
        // The runtime sizes its thread pool and garbage collector as it would in such a container.
        _instances.Add(await ApplicationProcess.StartBuildAsync(
            program, [ContainerBenchmarkApp.Command, _connectionString!, $"{mode}", drainSeconds.ToString(CultureInfo.InvariantCulture), work], database,
            ["env", "DOTNET_PROCESSOR_COUNT=1", .. ProcessIsolation.Launcher]));
        return _instances[^1];
    }

    private async Task<ContainerResult> MeasureAsync(ApplicationProcess[] old, ApplicationProcess[] healthy, CancellationToken stopped)
    {
        string holdContended = $"hold contended/{old[0].Pid}";
        if (scenario.LosesMachine)
            await old[0].RequestAsync(holdContended);
        foreach (ApplicationProcess instance in healthy)
        {
            await instance.RequestAsync($"hold held/{instance.Pid}");
            await instance.RequestAsync(scenario.Computes ? "compute" : "idle");
            await instance.RequestAsync("probe");
        }
        // A failure just before a keep-alive leaves the least time for the takeover.
        await Task.Delay(TimeSpan.FromSeconds(1 + Random.Shared.NextDouble()), stopped);
        long term = await ReadTermAsync(stopped);
        long failedAt = Stopwatch.GetTimestamp();
        await Task.WhenAll(old.Select(instance => instance.SignalAsync(scenario.LosesMachine ? "STOP" : "TERM")));
        while (!scenario.LosesMachine && !Array.TrueForAll(old, instance => instance.HasExited))
            await Task.Delay(TimeSpan.FromMilliseconds(100), stopped);
        string[] stalls = await Task.WhenAll(healthy.Select(instance => instance.RequestAsync("report")));
        // The first work after a takeover, such as a snapshot, can still delay a keep-alive.
        Task settled = Task.Delay(SettleTime, stopped);
        double? freedAfter = null;
        if (scenario.LosesMachine)
        {
            await healthy[0].RequestAsync(holdContended);
            freedAfter = Stopwatch.GetElapsedTime(failedAt).TotalSeconds;
        }
        await settled;
        await Task.WhenAll(healthy.Select(instance => instance.RequestAsync("idle")));
        return new ContainerResult(
            stalls.Max(stall => double.Parse(stall, CultureInfo.InvariantCulture)), Array.TrueForAll(healthy, instance => !instance.LostAt.IsCompleted),
            await ReadTermAsync(stopped) - term, freedAfter);
    }

    private async Task<long> ReadTermAsync(CancellationToken stopped)
    {
        await using NpgsqlConnection connection = new(_connectionString + ";Pooling=false");
        await connection.OpenAsync(stopped);
        await using NpgsqlCommand read = new("SELECT term FROM coordinator.peer", connection);
        return (long)(await read.ExecuteScalarAsync(stopped))!;
    }

    /// <summary>Kills instances, and lifts the CPU limits of all instances.</summary>
    private async Task RemoveAsync(ApplicationProcess[] instances)
    {
        _limits.ForEach(limit => limit.Dispose());
        _limits.Clear();
        foreach (ApplicationProcess instance in instances)
        {
            await instance.KillAsync();
            await instance.DisposeAsync();
            _instances.Remove(instance);
        }
    }
}
