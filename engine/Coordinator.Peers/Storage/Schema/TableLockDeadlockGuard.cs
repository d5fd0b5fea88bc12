using Npgsql;

namespace Coordinator.Peers.Storage.Schema;

/// <summary>
/// Prevents deadlocks with a statement that locks several tables exclusively in an unknown order, such as the
/// <c>TRUNCATE</c> with which an application's tests empty the database.
/// </summary>
/// <remarks>
/// PostgreSQL aborts the session that has first waited for <c>deadlock_timeout</c>, which can be the application's. On
/// a resettable database, all of Coordinator's sessions therefore give up after half of that time. A transaction that
/// can take longer than the other half to reach its last table locks all tables first.
/// </remarks>
internal static class TableLockDeadlockGuard
{
    /// <summary>Returns the PL/pgSQL statement that makes a session give up before a deadlock is detected.</summary>
    /// <param name="scope">SESSION or LOCAL.</param>
    public static string LimitLockWaitsSql(string scope) =>
        $"EXECUTE 'SET {scope} lock_timeout = ' || ceil(extract(epoch FROM current_setting('deadlock_timeout')::interval) * 1000 / 2);";

    /// <summary>
    /// Returns the statement that waits for a transaction's advisory lock without a time limit. The transaction must
    /// not have used a table yet.
    /// </summary>
    public static string WaitForAdvisoryLockSql(long key) => FormattableString.Invariant(
        $"""
        DO $$ DECLARE previous_timeout text := current_setting('lock_timeout'); BEGIN
            SET LOCAL lock_timeout = 0;
            PERFORM pg_advisory_xact_lock({key});
            PERFORM set_config('lock_timeout', previous_timeout, true);
        END $$
        """);

    /// <summary>
    /// Takes the weakest lock on all tables of a peer's state, and holds none of them while it waits. Call this method
    /// first in a transaction that uses several of these tables.
    /// </summary>
    public static async Task ShareAllAsync(NpgsqlConnection connection)
    {
        // An exception releases the locks of the inner block. The next attempt first waits for the table that failed.
        await using NpgsqlCommand command = new(
            """
            DO $$ DECLARE wanted text; BEGIN LOOP
                BEGIN
                    IF wanted IS NOT NULL THEN EXECUTE format('LOCK coordinator.%I IN ACCESS SHARE MODE', wanted); END IF;
                    FOREACH wanted IN ARRAY ARRAY['schema_version', 'cluster', 'peer', 'log', 'log_batch', 'snapshot_chunk'] LOOP
                        CONTINUE WHEN to_regclass('coordinator.' || wanted) IS NULL;
                        EXECUTE format('LOCK coordinator.%I IN ACCESS SHARE MODE NOWAIT', wanted);
                    END LOOP;
                    RETURN;
                EXCEPTION WHEN lock_not_available THEN NULL;
                END;
            END LOOP; END $$
            """,
            connection);
        await command.ExecuteNonQueryAsync();
    }
}
