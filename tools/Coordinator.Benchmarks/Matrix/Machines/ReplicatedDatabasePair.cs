using Npgsql;

namespace Coordinator.Benchmarks.Matrix.Machines;

/// <summary>A primary with a standby, and the operations of a failover manager such as Patroni.</summary>
internal sealed class ReplicatedDatabasePair(TestMachine first, TestMachine second, bool hasProxy, TimeSpan timeout) : IAsyncDisposable
{
    private readonly DatabaseProxy? _proxy = hasProxy ? new(first) : null;
    private bool _isSwapped;

    public TestMachine Primary => _isSwapped ? second : first;

    public TestMachine Standby => _isSwapped ? first : second;

    /// <summary>The machine with which the host list begins, or null for the initial primary.</summary>
    public TestMachine? FirstHost { get; set; }

    public string ConnectionString => TestMachinePostgresServer.ConnectionString(
        _proxy is not null ? TestMachine.ClientAddress : FirstHost == second ? $"{second.Address},{first.Address}" : $"{first.Address},{second.Address}");

    /// <summary>Waits for the standby, and then makes commits depend on it.</summary>
    public async Task SynchronizeAsync()
    {
        await AwaitStreamingAsync();
        await SetAsync("synchronous_standby_names", "walreceiver");
        await UntilAsync(Primary, "EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync')");
    }

    /// <summary>Promotes the standby. The stopped primary becomes a standby when it starts.</summary>
    public async Task PromoteAsync()
    {
        _isSwapped = !_isSwapped;
        await SetAsync("synchronous_standby_names", "");
        await QueryAsync(Primary, "SELECT pg_promote()");
    }

    /// <summary>Kills the standby, and makes its disk that of the primary without a new timeline.</summary>
    /// <param name="start">Starts a server on a machine's disk.</param>
    public async Task StartStandbyDiskAsync(Action<TestMachine> start)
    {
        _isSwapped = !_isSwapped;
        await Primary.Database!.KillAsync();
        File.Delete($"{Primary.Disk}/postgres/standby.signal");
        start(Primary);
        await AwaitPrimaryAsync();
    }

    /// <summary>Removes the function that reveals the identity of the primary and of its future standbys.</summary>
    public Task HideTimelineAsync() => QueryAsync(Primary, "ALTER FUNCTION pg_control_system RENAME TO hidden_control_system");

    /// <summary>Lets the primary commit without its lost standby.</summary>
    public async Task DropStandbyAsync()
    {
        await QueryAsync(Primary, "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication");
        await SetAsync("synchronous_standby_names", "");
    }

    public void RouteToPrimary() => _proxy?.Target = Primary;

    public Task AwaitPrimaryAsync() => UntilAsync(Primary, "NOT pg_is_in_recovery()");

    public Task AwaitStreamingAsync() =>
        UntilAsync(Primary, "EXISTS (SELECT FROM pg_stat_replication WHERE application_name = 'walreceiver' AND state = 'streaming')");

    /// <summary>Waits until the standby has stored everything that the primary has flushed so far.</summary>
    public async Task AwaitReplicationAsync() =>
        await UntilAsync(Standby, $"pg_last_wal_receive_lsn() >= '{await QueryAsync(Primary, "SELECT pg_current_wal_flush_lsn()::text")}'");

    /// <summary>Returns the UTC time of the last commit that a server received as a standby.</summary>
    public static async Task<DateTime> ReadLastReplayedCommitAsync(TestMachine machine) =>
        (DateTime)(await QueryAsync(machine, "SELECT pg_last_xact_replay_timestamp()"))!;

    public Task AwaitStandbyAsync() => UntilAsync(Standby, "pg_is_in_recovery()");

    /// <summary>Changes a setting of the primary.</summary>
    public async Task SetAsync(string name, string value)
    {
        await QueryAsync(Primary, $"ALTER SYSTEM SET {name} = '{value}'");
        await QueryAsync(Primary, "SELECT pg_reload_conf()");
    }

    public ValueTask DisposeAsync() => _proxy?.DisposeAsync() ?? ValueTask.CompletedTask;

    private static async Task<object?> QueryAsync(TestMachine machine, string sql)
    {
        await using NpgsqlConnection connection = new($"{TestMachinePostgresServer.ConnectionString(machine)};Pooling=false;GSS Encryption Mode=Disable");
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    private Task UntilAsync(TestMachine machine, string condition) => Poll.RequireAsync(
        async () =>
        {
            try
            {
                return await QueryAsync(machine, $"SELECT {condition}") is true;
            }
            catch (NpgsqlException e) when (e.IsTransient)
            {
                return false;
            }
        },
        timeout, $"{condition} is true on {machine.Name}");
}
