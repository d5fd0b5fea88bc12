using Coordinator.Fences.Npgsql;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>Determines from PostgreSQL's catalog what the functions and procedures of a command can do.</summary>
internal static class SqlRoutineInspector
{
    /// <summary>Looks up the functions and procedures that a command calls.</summary>
    /// <returns>
    /// Whether any of them is declared as able to write, and whether a procedure ends its transaction, possibly through
    /// another procedure. A procedure without source code, such as TimescaleDB's, is assumed to do so.
    /// </returns>
    public static async Task<(bool Writes, bool EndsTransaction)> InspectAsync(FenceSqlExecutor commands, SqlCommandTraits traits)
    {
        const string Inspect = """
            WITH RECURSIVE called AS (
                SELECT oid FROM pg_proc
                WHERE proname = ANY ($1::name[]) AND provolatile = 'v'
                    AND (pronamespace <> 'pg_catalog'::regnamespace OR proname ~ '^(setval$|pg_notify$|lo_)')
                UNION
                SELECT callee.oid
                FROM called JOIN pg_proc AS caller USING (oid), regexp_matches(caller.prosrc, $3, 'gi') AS found, pg_proc AS callee
                WHERE caller.prokind = 'p' AND callee.prokind = 'p' AND callee.proname IN (found[1]::name, lower(found[1])::name))
            SELECT count(*) > 0, count(*) FILTER (WHERE prokind = 'p' AND (prosrc ~* $2 OR probin IS NOT NULL)) > 0
            FROM called JOIN pg_proc USING (oid)
            """;
        // PostgreSQL rejects a change of the isolation level after a transaction's first query.
        if (traits.Routines.Count == 0 || traits.IsolationLevel is not null)
            return (traits.Routines.Count > 0, false);

        return (await commands.QueryAsync(
            FenceSqlExecutor.Sql(Inspect, traits.Routines.ToArray(), SqlCommandTraits.EndsTransactionPattern, SqlCommandTraits.CallPattern),
            row => (row.GetBoolean(0), row.GetBoolean(1))).ConfigureAwait(false))[0];
    }
}
