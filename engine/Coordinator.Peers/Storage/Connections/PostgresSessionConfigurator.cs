using System.Data;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Coordinator.Peers.Storage.Schema;
using Npgsql;

namespace Coordinator.Peers.Storage.Connections;

/// <summary>
/// Applies the PostgreSQL settings that writes depend on (safety rules 3 and 7), with or without a connection pooler.
/// A direct connection receives the settings once. On any other connection, each transaction sets them for itself,
/// because a pooler can run each transaction on a different backend and shares its backends with other clients.
/// </summary>
/// <remarks>
/// Invariants: a transaction that starts with <see cref="CreateWrite"/> or <see cref="BeginAsync"/> has the settings,
/// and runs on the PostgreSQL server that its connection first reached. No state remains on a shared backend.
/// </remarks>
internal static class PostgresSessionConfigurator
{
    public const int InitializeTimeoutSeconds = 5;
    public const string ServerStart = "(extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint";

    // PostgreSQL resets this setting for each transaction. Unlike SET TRANSACTION, the statement raises no warning
    // outside a transaction block. It must precede the first query.
    public const string ReadCommitted = "SET transaction_isolation = 'read committed'";

    private const string DetectDisconnect =
        "client_connection_check_interval = '2s'; EXCEPTION WHEN invalid_parameter_value OR undefined_object THEN NULL;";

    private const string DirectOnly =
        """
        SET default_transaction_isolation = 'read committed';
        SET tcp_keepalives_idle = 4;
        SET tcp_keepalives_interval = 2;
        SET tcp_keepalives_count = 3;
        SET tcp_user_timeout = '10s';
        IF current_setting('idle_session_timeout', true) IS NOT NULL THEN SET idle_session_timeout = 0; END IF;
        """;

    /// <summary>Applies the planner settings to one transaction on a pooler's session.</summary>
    public static readonly string LocalPlannerSetup = $"DO $$ BEGIN {PlannerSettings("LOCAL")} END $$";

    /// <summary>Makes one transaction on a pooler's session yield to a reset of the database.</summary>
    public static readonly string LocalLockWaitSetup = $"DO $$ BEGIN {TableLockDeadlockGuard.LimitLockWaitsSql("LOCAL")} END $$";

    private static readonly Session Direct = new(Setup: null);
    private static readonly Session Uninitialized = new($"DO $$ BEGIN {Settings("LOCAL", isResettable: false)} END $$");
    private static readonly Session UninitializedResettable = new($"DO $$ BEGIN {Settings("LOCAL", isResettable: true)} END $$");

    // The socket identifies a physical connection, which outlives the NpgsqlConnection objects that borrow it.
    private static readonly ConditionalWeakTable<Socket, Session> Sessions = [];

    /// <summary>Reads the server's start time in microseconds, which a restart or failover changes.</summary>
    public static async Task<long> ReadServerStartAsync(NpgsqlConnection connection)
    {
        await using NpgsqlCommand read = new($"SELECT {ServerStart}", connection);
        return (long)(await read.ExecuteScalarAsync())!;
    }

    /// <summary>Returns the statement that initializes a connection that keeps the database's commit mode.</summary>
    public static string BasicSetup(NpgsqlConnection connection, ConnectionProfile profile, bool isResettable) => IfDirect(
        connection,
        $"""
        {(profile.UsesPlannerSettings ? PlannerSettings("SESSION") : "")}
        {(isResettable ? TableLockDeadlockGuard.LimitLockWaitsSql("SESSION") : "")}
        BEGIN SET {DetectDisconnect} END;
        """);

    /// <summary>Initializes a new physical connection for durable writes.</summary>
    public static async Task<PostgresServerState> InitializeAsync(NpgsqlConnection connection, bool isResettable)
    {
        PostgresServerState server = await PostgresServerState.ReadAsync(
            connection, IfDirect(connection, Settings("SESSION", isResettable)), InitializeTimeoutSeconds);
        Sessions.AddOrUpdate(NpgsqlSocketAccessor.Of(connection), server.IsDirect ? Direct : Pooled(server.StartedAt, isResettable));
        return server;
    }

    /// <summary>
    /// Returns a SQL condition that is true only on a direct connection. A pooler reports an invented process ID when a
    /// client connects, because it has not chosen a backend yet.
    /// </summary>
    public static string IsOwnBackend(NpgsqlConnection connection) => FormattableString.Invariant($"pg_backend_pid() = {connection.ProcessID}");

    /// <summary>
    /// Returns whether the connection was initialized and has a backend of its own. Only such a connection is allowed
    /// to prepare statements, to listen for notifications, or to be identified by its process ID.
    /// </summary>
    public static bool IsDirect(this NpgsqlConnection connection) => SetupOf(connection) is null;

    /// <summary>
    /// Creates a batch that runs in one round trip and one implicit transaction. The caller appends its commands. The
    /// batch already contains any commands that apply the settings, and those commands return no results.
    /// </summary>
    /// <param name="sql">The first statement to append, or <see langword="null"/> to append none.</param>
    public static NpgsqlBatch CreateWrite(this NpgsqlConnection connection, string? sql = null)
    {
        var batch = new NpgsqlBatch(connection);
        if (SetupOf(connection) is { } setup)
        {
            batch.BatchCommands.Add(new NpgsqlBatchCommand(ReadCommitted));
            batch.BatchCommands.Add(new NpgsqlBatchCommand(setup));
        }

        if (sql is not null)
            batch.BatchCommands.Add(new NpgsqlBatchCommand(sql));

        return batch;
    }

    /// <summary>Begins a transaction that has the settings.</summary>
    public static async Task<NpgsqlTransaction> BeginAsync(this NpgsqlConnection connection, IsolationLevel isolation = IsolationLevel.ReadCommitted)
    {
        // If the setup fails, Npgsql rolls the transaction back when the caller closes the connection.
        NpgsqlTransaction transaction = await connection.BeginTransactionAsync(isolation);
        if (SetupOf(connection) is { } setup)
        {
            await using var command = new NpgsqlCommand(setup, connection);
            await command.ExecuteNonQueryAsync();
        }

        return transaction;
    }

    private static string IfDirect(NpgsqlConnection connection, string settings) =>
        $"DO $$ BEGIN IF {IsOwnBackend(connection)} THEN {settings} {DirectOnly} END IF; END $$;";

    private static string? SetupOf(NpgsqlConnection connection)
    {
        if (Sessions.TryGetValue(NpgsqlSocketAccessor.Of(connection), out Session? session))
            return session.Setup;

        return (ConnectionSource.IsResettable(connection) ? UninitializedResettable : Uninitialized).Setup;
    }

    // A pooler can keep a client connected while PostgreSQL restarts or fails over. The error code is the one that a
    // direct connection receives in that case. Npgsql then closes the connections, so the new server is checked (safety
    // rule 7) and the peers reactivate (safety rule 4).
    private static Session Pooled(long serverStart, bool isResettable) => new(FormattableString.Invariant(
        $"""
        DO $$ BEGIN
        IF {ServerStart} <> {serverStart} THEN
            RAISE admin_shutdown USING MESSAGE = 'The PostgreSQL server behind the connection pooler was restarted or replaced';
        END IF;
        {Settings("LOCAL", isResettable)}
        END $$
        """));

    // These settings make the statements use the primary keys, even if the statistics of a new or emptied table suggest
    // otherwise. A bitmap scan would visit every old version of a row.
    private static string PlannerSettings(string scope) =>
        $"""
        SET {scope} plan_cache_mode = force_generic_plan;
        SET {scope} enable_seqscan = off;
        SET {scope} enable_bitmapscan = off;
        SET {scope} enable_hashjoin = off;
        SET {scope} enable_mergejoin = off;
        SET {scope} enable_tidscan = on;
        SET {scope} jit = off;
        """;

    // Not every PostgreSQL version has transaction_timeout, and not every operating system supports
    // client_connection_check_interval. Do not add default_transaction_read_only, because operators use it to freeze a
    // database that is being replaced.
    private static string Settings(string scope, bool isResettable) =>
        $"""
        SET {scope} synchronous_commit = on;
        SET {scope} statement_timeout = 0;
        {(isResettable ? TableLockDeadlockGuard.LimitLockWaitsSql(scope) : $"SET {scope} lock_timeout = 0;")}
        SET {scope} idle_in_transaction_session_timeout = '5s';
        SET {scope} client_min_messages = warning;
        {PlannerSettings(scope)}
        IF current_setting('transaction_timeout', true) IS NOT NULL THEN SET {scope} transaction_timeout = 0; END IF;
        BEGIN SET {scope} {DetectDisconnect} END;
        """;

    /// <summary>The state of a physical connection.</summary>
    /// <param name="Setup">The statement that starts each transaction, or null if the session has the settings.</param>
    private sealed record Session(string? Setup);
}
