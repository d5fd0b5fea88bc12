using System.Diagnostics;
using System.Globalization;
using Npgsql;
using static Coordinator.Fences.Npgsql.FenceSqlExecutor;

namespace Coordinator.Fences.Npgsql;

/// <summary>
/// Locks the fence rows of some resources by calling <c>coordinator.assert_fence</c>, and ends the transactions of
/// former holders that keep those rows locked. Invariant: a failed call leaves the transaction aborted.
/// </summary>
/// <param name="floor">The floor to store in the rows.</param>
/// <param name="lowestHeld">The lowest token that might still hold any of the resources.</param>
internal sealed class FenceRowLocker(FenceSqlExecutor commands, string[] resources, long floor, long lowestHeld)
{
    private const string Savepoint = "SAVEPOINT coordinator_fence";
    private const string Rollback = $"ROLLBACK TO {Savepoint}";
    private const string Release = $"RELEASE {Savepoint}";

    /// <summary>The time that a former holder has to finish its transaction while a successor waits.</summary>
    private const int GraceMilliseconds = 5000;

    /// <summary>The wait before checking whether a caller blocks itself. A commit might still be in progress.</summary>
    private const int SelfCheckMilliseconds = 250;

    // The session's own limits in milliseconds, or null where it has none.
    private const string LockTimeout = "nullif(extract(epoch FROM current_setting('lock_timeout')::interval) * 1000, 0)";
    private const string StatementTimeout = "nullif(extract(epoch FROM current_setting('statement_timeout')::interval) * 1000, 0)";

    private readonly SynchronousFenceCaller? _caller = commands.IsAsync ? null : SynchronousFenceCaller.Current;

    /// <summary>Asserts a token, and waits for the rows at most as long as the caller's timeouts allow.</summary>
    /// <exception cref="PostgresException">
    /// The token was rejected (SQLSTATE LF001), or the rows are still locked (SQLSTATE 55P03).
    /// </exception>
    public async Task AssertAsync(long token)
    {
        long started = Stopwatch.GetTimestamp();
        double commandLimit = commands.Timeout == 0 ? double.PositiveInfinity : commands.Timeout * 1000.0;
        double wait = Math.Min(GraceMilliseconds, commandLimit / 2);
        string? denial = null;
        if (_caller?.TransactionId is { } own)
        {
            if (await TryAssertAsync(token, SelfCheckMilliseconds).ConfigureAwait(false))
                return;
            await UndoAsync().ConfigureAwait(false);
            if (await FenceHolderTerminator.IsCurrentHolderAsync(commands, resources, lowestHeld, own).ConfigureAwait(false))
            {
                await AssertOrThrowAsync(token, Stopwatch.GetElapsedTime(started), denial).ConfigureAwait(false);
                return;
            }
        }
        while (!await TryAssertAsync(token, wait).ConfigureAwait(false))
        {
            await commands.RunAsync(Sql(Rollback)).ConfigureAwait(false);
            bool hasEnded = false;
            try
            {
                hasEnded = denial is null && await FenceHolderTerminator.EndOlderAsync(commands, resources, lowestHeld).ConfigureAwait(false);
            }
            catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
            {
                denial = e.MessageText;
            }
            await UndoAsync().ConfigureAwait(false);
            object? sessionLimit = await commands.ScalarAsync(Sql($"SELECT least({LockTimeout}, {StatementTimeout})::float8")).ConfigureAwait(false);
            TimeSpan waited = Stopwatch.GetElapsedTime(started);
            double remaining = Math.Min(commandLimit, hasEnded ? commandLimit : sessionLimit as double? ?? commandLimit) - waited.TotalMilliseconds;
            if (remaining > 0)
            {
                wait = Math.Min(wait, remaining);
                continue;
            }
            await AssertOrThrowAsync(token, waited, denial).ConfigureAwait(false);
            return;
        }
    }

    /// <summary>Makes the transaction usable again after a rejected token, and unlocks the rows.</summary>
    public Task UndoAsync() => commands.RunAsync(Sql(Rollback), Sql(Release));

    private async Task AssertOrThrowAsync(long token, TimeSpan waited, string? denial)
    {
        PostgresException blocked = await FenceHolderTerminator.DescribeAsync(commands, resources, lowestHeld, waited, denial).ConfigureAwait(false);
        // If this last attempt fails, it aborts the transaction, so that the caller cannot write without the fence.
        if (!await TryAssertAsync(token, 1).ConfigureAwait(false))
            throw blocked;
    }

    /// <returns><see langword="false"/> if another transaction kept a row locked for the whole wait.</returns>
    private async Task<bool> TryAssertAsync(long token, double waitMilliseconds)
    {
        // A repeated assertion is skipped, because each call adds a row version that later calls of the transaction
        // must step over. The setting that records the assertion is rolled back together with the row lock.
        string assertion = string.Create(CultureInfo.InvariantCulture, $"{token} {floor} {string.Join('\n', resources)}");
        try
        {
            NpgsqlBatchCommand[] batch =
            [
                Sql(Savepoint),
                Sql(
                    $"""
                    SELECT set_config('coordinator.lock_timeout', current_setting('lock_timeout'), true),
                        set_config('lock_timeout', ceil(least($1, {LockTimeout}, {StatementTimeout} / 2))::int::text, true)
                    """,
                    waitMilliseconds),
                Sql(
                    $"""
                    SELECT coordinator.assert_fence(resource, $2, $3), {FenceHolderTerminator.MarkSql}
                    FROM unnest($1::text[]) AS asserted (resource)
                    WHERE current_setting('coordinator.last_fence', true) IS DISTINCT FROM $4
                    """,
                    resources, token, floor, assertion),
                Sql(
                    "SELECT set_config('lock_timeout', current_setting('coordinator.lock_timeout'), true), set_config('coordinator.last_fence', $1, true)",
                    assertion),
                Sql(Release),
            ];
            if (_caller is null)
                await commands.RunAsync(batch).ConfigureAwait(false);
            else
                _caller.TransactionId = commands.RunAndReadLast([.. batch, Sql("SELECT pg_current_xact_id()::xid::text")]);
            return true;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.LockNotAvailable)
        {
            return false;
        }
    }
}
