using Coordinator.Client.Liveness;
using Coordinator.Grains.Silos;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Server.Instances.Tools;
using Coordinator.Server.OrleansHosting;
using Npgsql;

namespace Coordinator.Server.Instances.ThroughDatabase;

/// <summary>
/// The database row that identifies the primary instance. When application instances communicate through the database,
/// the primary instance runs the Raft peers for all instances. The row exists only in that connection mode.
/// </summary>
/// <remarks>
/// A takeover succeeds only if the row still names the previous primary. Two instances can briefly both consider
/// themselves the primary, but the epoch in the peer's row allows only one instance to write.
/// </remarks>
/// <param name="Address">
/// The primary's address in the <see cref="MessageTableTransport"/>, or null if there is no primary.
/// </param>
/// <param name="Lives">
/// Whether the primary's database connection is open. The value is always true for a primary behind a connection
/// pooler, whose failure the other instances detect only when it stops responding.
/// </param>
/// <param name="Timeline">
/// The PostgreSQL timeline at the time when the instance became the primary. The timeline changes with a database
/// failover.
/// </param>
internal sealed record PrimaryInstanceRow(Guid? Address, string Name, bool Lives, long Timeline)
{
    public const string Channel = "coordinator_keeper";

    private const string Report = $"pg_notify('{Channel}', '')";

    // OFFSET keeps the planner from repeating the lookup for each use of the heartbeat.
    private static readonly string ReadSql =
        $"""
        SELECT address, name,
            k.backend = 0 OR EXISTS (SELECT FROM pg_stat_get_activity(k.backend) a WHERE coalesce(a.backend_start = k.began, true)), timeline,
            {CoordctlConnectionAcceptor.IsWaitingSql}, heartbeat, now() - heartbeat, heartbeat < pg_postmaster_start_time()
        FROM coordinator_orleans.instance_keeper k, (SELECT {InstanceKeyTable.PrimaryHeartbeatSql} OFFSET 0) AS beat (heartbeat)
        """;

    /// <summary>The primary's heartbeat timeout, or null if the row contains none.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>The time of the last heartbeat on the database's clock.</summary>
    public DateTime Heartbeat { get; init; }

    public TimeSpan Age { get; init; }

    /// <summary>Whether PostgreSQL has started since the last heartbeat.</summary>
    public bool PredatesRestart { get; init; }

    /// <summary>The verdict of <see cref="PrimaryHeartbeatMonitor"/> for this read.</summary>
    public bool HasFailed { get; init; }

    /// <summary>Whether an invitation from <c>coordctl</c> was waiting when the row was read.</summary>
    public bool IsToolWaiting { get; init; }

    /// <summary>Returns the name of the <see cref="LivenessFile"/> of the instance with the given address.</summary>
    public static string LivenessFileOf(Guid address) => $"instance.{address:N}";

    /// <summary>Returns whether the primary ran on this machine and its process has exited.</summary>
    public bool HasExited() => Address is { } address && LivenessFolder.Shared is { } folder && folder.ProvesExit(LivenessFileOf(address));

    /// <summary>Reads the row.</summary>
    /// <returns>The primary, or null if there is no row and instances connect directly.</returns>
    public static async Task<PrimaryInstanceRow?> ReadAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using NpgsqlBatch read = ConnectionSource.CreateBatch(connection, new NpgsqlBatchCommand(ReadSql));
        await using NpgsqlDataReader row = await read.ExecuteReaderAsync(cancellationToken);
        return await row.ReadAsync(cancellationToken) ? Parse(row) : null;
    }

    /// <summary>Reads the row, and writes the heartbeat if the row names the caller.</summary>
    /// <param name="isLate">
    /// Whether the primary is late. A challenger then writes too, so that a database that only stalls commits does not
    /// look like a failed primary.
    /// </param>
    public static async Task<PrimaryInstanceRow?> ExchangeAsync(NpgsqlConnection connection, Guid own, bool isLate)
    {
        await using NpgsqlBatch exchange = ConnectionSource.CreateBatch(
            connection, new NpgsqlBatchCommand($"WITH {InstanceKeyTable.WritePrimaryHeartbeatSql} {ReadSql}"));
        exchange.Add(own).Add(isLate);
        await ConnectionSource.PrepareIfDirectAsync(exchange);
        await using NpgsqlDataReader row = await exchange.ExecuteReaderAsync();
        return await row.ReadAsync() ? Parse(row) : null;
    }

    /// <summary>Switches all instances to communication through the database.</summary>
    /// <param name="overridesDirect">Whether to switch even if another instance has chosen direct connections.</param>
    /// <returns>Whether the mode changed.</returns>
    public static Task<bool> BeginAsync(NpgsqlConnection connection, bool overridesDirect, CancellationToken cancellationToken) => ChangeAsync(
        connection,
        $"""
        WITH overridden AS ({InstanceKeyTable.RevokeDirectSql})
        INSERT INTO coordinator_orleans.instance_keeper (one)
        SELECT true WHERE $1 OR NOT {InstanceKeyTable.IsDirectChosenSql}
        ON CONFLICT DO NOTHING
        """,
        cancellationToken, overridesDirect);

    /// <summary>Switches all instances to direct connections, and records that the switch is intended.</summary>
    /// <returns>Whether the mode changed.</returns>
    public static Task<bool> EndAsync(NpgsqlConnection connection, CancellationToken cancellationToken) => ChangeAsync(
        connection, $"WITH chosen AS ({InstanceKeyTable.ChooseDirectSql}) DELETE FROM coordinator_orleans.instance_keeper", cancellationToken);

    /// <summary>
    /// Makes an instance the primary, unless the primary or its heartbeat has changed since the caller read the row.
    /// </summary>
    /// <param name="seen">The row as the caller last read it.</param>
    /// <param name="backend">
    /// The PostgreSQL backend process id of a connection that stays open for as long as the new primary runs, or 0
    /// if the connection goes through a pooler.
    /// </param>
    /// <param name="timeline">The current PostgreSQL timeline.</param>
    public static Task<bool> TakeAsync(
        NpgsqlConnection connection, PrimaryInstanceRow seen,
        Guid address, string name, int backend, long timeline, CancellationToken cancellationToken) => ChangeAsync(
        connection,
        $"""
        UPDATE coordinator_orleans.instance_keeper
        SET address = $1, name = $2, backend = $3, began = (SELECT a.backend_start FROM pg_stat_get_activity($3) a), timeline = $5
        WHERE address IS NOT DISTINCT FROM $4::uuid AND (address IS NULL OR {InstanceKeyTable.PrimaryHeartbeatSql} = $6)
        """,
        cancellationToken, address, name, backend, (object?)seen.Address ?? DBNull.Value, timeline, seen.Heartbeat);

    /// <summary>Gives up the primary role, so that another instance can take it immediately.</summary>
    public static Task LeaveAsync(NpgsqlConnection connection, Guid address, CancellationToken cancellationToken) =>
        ChangeAsync(connection, "UPDATE coordinator_orleans.instance_keeper SET address = NULL WHERE address = $1", cancellationToken, address);

    private static PrimaryInstanceRow Parse(NpgsqlDataReader row)
    {
        (string name, TimeSpan? timeout) = SiloNameTimeoutCodec.Split(row.GetString(1));
        return new PrimaryInstanceRow(row[0] as Guid?, name, row.GetBoolean(2), row.GetInt64(3))
        {
            IsToolWaiting = row.GetBoolean(4),
            Timeout = timeout,
            Heartbeat = row.GetUtcTime(5),
            Age = row.GetTimeSpan(6),
            PredatesRestart = row.GetBoolean(7),
        };
    }

    /// <summary>Executes a change and notifies all instances if it had an effect.</summary>
    /// <returns>Whether a row changed.</returns>
    private static async Task<bool> ChangeAsync(NpgsqlConnection connection, string change, CancellationToken cancellationToken, params object[] values)
    {
        await using NpgsqlBatch command = connection.CreateWrite($"{change} RETURNING {Report} IS NOT NULL");
        foreach (object value in values)
            command.LastParameters().AddValue(value);
        return await command.ExecuteScalarAsync(cancellationToken) is not null;
    }
}
