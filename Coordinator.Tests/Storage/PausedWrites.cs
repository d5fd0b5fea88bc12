using Npgsql;

namespace Coordinator.Tests.Storage;

/// <summary>The points at which a write statement can be paused inside the server.</summary>
public enum WriteStep
{
    /// <summary>The statement has taken its MVCC snapshot but has not locked the peer's row yet.</summary>
    BeforeRowLock,

    /// <summary>The row is locked and updated, but the log is not written yet.</summary>
    AfterRowLock,

    /// <summary>
    /// The statement has finished and its result rows are being sent to the client, but it has not committed yet.
    /// </summary>
    AtCommit,

    /// <summary>A transaction has written a snapshot chunk but has not committed yet.</summary>
    AtChunkCommit,
}

/// <summary>
/// Pauses writes of log entries or snapshot chunks inside PostgreSQL at a given step. It installs triggers that wait
/// for an advisory lock that the test holds.
/// </summary>
internal sealed class PausedWrites(NpgsqlConnection admin)
{
    public const string OneIsPaused =
        "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 77 AND NOT granted)";

    public static async Task<PausedWrites> AtAsync(NpgsqlConnection admin, WriteStep step)
    {
        var paused = new PausedWrites(admin);
        await paused.ExecuteAsync(
            """
            CREATE FUNCTION public.wait_for_test() RETURNS trigger LANGUAGE plpgsql AS $$
            BEGIN
                IF TG_TABLE_NAME <> 'peer' OR current_query() LIKE '/* write */%' THEN
                    PERFORM pg_advisory_xact_lock_shared(77);
                END IF;
                RETURN NEW;
            END $$;
            """
            + step switch
            {
                WriteStep.BeforeRowLock =>
                    "CREATE TRIGGER pause BEFORE UPDATE ON coordinator.peer FOR EACH STATEMENT EXECUTE FUNCTION public.wait_for_test()",
                WriteStep.AfterRowLock =>
                    OnLog(table => $"CREATE TRIGGER pause BEFORE INSERT ON {table} FOR EACH ROW"),
                WriteStep.AtCommit =>
                    OnLog(table => $"CREATE CONSTRAINT TRIGGER pause AFTER INSERT ON {table} DEFERRABLE INITIALLY DEFERRED FOR EACH ROW"),
                _ =>
                    "CREATE CONSTRAINT TRIGGER pause AFTER INSERT ON coordinator.snapshot_chunk DEFERRABLE INITIALLY DEFERRED "
                    + "FOR EACH ROW EXECUTE FUNCTION public.wait_for_test()",
            });
        await paused.ExecuteAsync("SELECT pg_advisory_lock(77)");
        return paused;
    }

    public Task ReleaseAsync() => ExecuteAsync("SELECT pg_advisory_unlock(77)");

    private static string OnLog(Func<string, string> trigger) =>
        $"{trigger("coordinator.log")} EXECUTE FUNCTION public.wait_for_test(); {trigger("coordinator.log_batch")} EXECUTE FUNCTION public.wait_for_test()";

    private async Task ExecuteAsync(string sql)
    {
        await using var command = new NpgsqlCommand(sql, admin);
        await command.ExecuteNonQueryAsync();
    }
}
