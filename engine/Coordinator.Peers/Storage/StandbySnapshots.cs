using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// How old the snapshots are that standbys have the server keep rows for, be they connected or not. PostgreSQL names only the
/// transaction id that they go back to, so its age is the time since a check that found a later one in use already.
/// </summary>
internal sealed class StandbySnapshots(TimeProvider time)
{
    private DateTimeOffset _seenAt;
    private long _seen;

    /// <summary>At the least, and a check's interval less than it may be; null: no standby holds any.</summary>
    public async Task<TimeSpan?> ReadAgeAsync(NpgsqlConnection connection)
    {
        // Who may not see a standby's id reads null.
        await using var command = new NpgsqlCommand(
            """
            SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint, (
                SELECT held::text::bigint FROM (
                    SELECT xmin FROM pg_replication_slots UNION ALL SELECT backend_xmin FROM pg_stat_replication) AS standbys (held)
                WHERE held IS NOT NULL ORDER BY age(held) DESC LIMIT 1)
            """,
            connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        await reader.ReadAsync();
        long next = reader.GetInt64(0);
        long? held = await reader.IsDBNullAsync(1) ? null : reader.GetInt64(1);
        return AgeOf(next, held);
    }

    /// <param name="next">The first transaction id that was not in use, with its epoch.</param>
    /// <param name="held">Without an epoch, as it is told.</param>
    private TimeSpan? AgeOf(long next, long? held)
    {
        DateTimeOffset now = time.GetUtcNow();
        bool isOld = held is { } id && next - unchecked((int)(next - id)) < _seen;
        if (!isOld)
        {
            (_seenAt, _seen) = (now, next);
        }

        return held is null ? null : now - _seenAt;
    }
}
