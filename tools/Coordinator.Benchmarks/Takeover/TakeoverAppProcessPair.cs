using Coordinator.Benchmarks.Locks;
using Npgsql;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>Two processes of <see cref="TakeoverBenchmarkApp"/> that share a new database.</summary>
internal sealed class TakeoverAppProcessPair : IAsyncDisposable
{
    private readonly int[] _ports = [ServerProcess.FreePort(), ServerProcess.FreePort()];
    private readonly Task<ApplicationProcess>[] _instances;
    private readonly Func<int, Task<ApplicationProcess>> _startAtPort;
    private int _primary;

    private TakeoverAppProcessPair(PostgresPrimaryStandbyPair database, string connectionString, int? ttl, bool isIsolated, string? program)
    {
        ConnectionString = connectionString;
        _startAtPort = port => ApplicationProcess.StartBuildAsync(
            program, [TakeoverBenchmarkApp.Command, ConnectionString, $"{port}", $"{ttl}"], database, isIsolated ? ProcessIsolation.Launcher : []);
        _instances = [.. _ports.Select(_startAtPort)];
    }

    public string ConnectionString { get; }

    /// <summary>The instance that hosted the peer at the last call of <see cref="FindPrimaryAsync"/>.</summary>
    public ApplicationProcess Primary => _instances[_primary].Result;

    public ApplicationProcess Standby => _instances[1 - _primary].Result;

    /// <param name="program">Another build of this program, or <see langword="null"/> for this build.</param>
    /// <exception cref="NotSupportedException">The instances cannot be isolated on this machine.</exception>
    public static async Task<TakeoverAppProcessPair> StartAsync(
        PostgresPrimaryStandbyPair database, int? ttl, bool isIsolated, string? program, CancellationToken stopped)
    {
        if (isIsolated)
            await ProcessIsolation.CheckAsync(stopped);
        TakeoverAppProcessPair pair = new(database, await database.CreateDatabaseAsync("takeover"), ttl, isIsolated, program);
        try
        {
            await Task.WhenAll(pair._instances);
            return pair;
        }
        catch
        {
            await pair.DisposeAsync();
            throw;
        }
    }

    public async Task FindPrimaryAsync(CancellationToken stopped)
    {
        await using NpgsqlConnection connection = new(ConnectionString + ";Pooling=false");
        await connection.OpenAsync(stopped);
        await using NpgsqlCommand read = new("SELECT silo FROM coordinator_orleans.activation", connection);
        string silo = (string?)await read.ExecuteScalarAsync(stopped) ?? "";
        _primary = Array.FindIndex(_ports, port => silo.Contains($":{port}@", StringComparison.Ordinal));
        if (_primary < 0)
            throw new InvalidOperationException($"Neither instance hosts the peer. The grain directory lists '{silo}'.");
    }

    /// <summary>Replaces the former primary instance, which must have exited, with a new process.</summary>
    public async Task RestartPrimaryAsync()
    {
        await Primary.DisposeAsync();
        await (_instances[_primary] = _startAtPort(_ports[_primary]));
    }

    /// <summary>Kills the instances, because an orderly stop takes longer and the database is not reused.</summary>
    public async ValueTask DisposeAsync()
    {
        foreach (Task<ApplicationProcess> started in _instances.Where(instance => instance.IsCompletedSuccessfully))
        {
            ApplicationProcess instance = await started;
            await instance.KillAsync();
            await instance.DisposeAsync();
        }
    }
}
