using Npgsql;

namespace Coordinator.InApplication;

/// <summary>
/// The instance that keeps the log for all, where instances can't reach each other; its row says that this is so. Invariant: who takes the row over
/// has seen who had it. Two may still take themselves for the keeper for a while: the epoch in the peer's row lets one of them write.
/// </summary>
/// <param name="Address">Where its messages go (<see cref="MessageTable"/>); null: nobody is it now.</param>
/// <param name="Lives">Its connection to the database is there.</param>
/// <param name="Timeline">The server's when it became the keeper: another one after a fail-over.</param>
internal sealed record Keeper(Guid? Address, string Name, bool Lives, long Timeline)
{
    public const string Channel = "coordinator_keeper";

    /// <summary>Between two looks of who has been told nothing.</summary>
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(10);

    private const string Tell = $"pg_notify('{Channel}', '')";

    /// <returns>Null: instances reach each other directly, as far as anybody knows.</returns>
    public static async Task<Keeper?> ReadAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using NpgsqlCommand read = new(
            """
            SELECT address, name, EXISTS (SELECT FROM pg_stat_get_activity(k.backend) a WHERE coalesce(a.backend_start = k.began, true)), timeline
            FROM instance_keeper k
            """,
            connection);
        await using NpgsqlDataReader row = await read.ExecuteReaderAsync(cancellationToken);
        return await row.ReadAsync(cancellationToken)
            ? new Keeper(
                await row.IsDBNullAsync(0, cancellationToken) ? null : row.GetGuid(0), row.GetString(1), row.GetBoolean(2), row.GetInt64(3))
            : null;
    }

    /// <summary>Ends when there is a row, and all is to go through the database.</summary>
    /// <param name="look">Done after each look for it, while there is none; may use the connection.</param>
    public static async Task AppearsAsync(NpgsqlConnection connection, Func<Task> look, CancellationToken cancellationToken)
    {
        await using NpgsqlCommand listen = new($"LISTEN {Channel}", connection);
        await listen.ExecuteNonQueryAsync(cancellationToken);
        while (await ReadAsync(connection, cancellationToken) is null)
        {
            await look();
            await connection.WaitAsync(LookInterval, cancellationToken);
        }
    }

    /// <summary>From now on all goes through the database.</summary>
    public static Task BeginAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        ChangeAsync(connection, "INSERT INTO instance_keeper DEFAULT VALUES ON CONFLICT DO NOTHING RETURNING 1", cancellationToken);

    /// <summary>From now on instances reach each other directly again.</summary>
    public static Task EndAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        ChangeAsync(connection, "DELETE FROM instance_keeper RETURNING 1", cancellationToken);

    /// <param name="seen">Whoever had it.</param>
    /// <param name="backend">The connection that lives as long as the new one.</param>
    /// <param name="timeline">The server's.</param>
    public static Task<bool> TakeAsync(
        NpgsqlConnection connection, Keeper seen, Guid address, string name, int backend, long timeline, CancellationToken cancellationToken) => ChangeAsync(
        connection,
        """
        UPDATE instance_keeper SET address = $1, name = $2, backend = $3, began = (SELECT a.backend_start FROM pg_stat_get_activity($3) a), timeline = $5
        WHERE address IS NOT DISTINCT FROM $4 RETURNING 1
        """,
        cancellationToken, address, name, backend, (object?)seen.Address ?? DBNull.Value, timeline);

    /// <summary>Another one may take it at once.</summary>
    public static Task LeaveAsync(NpgsqlConnection connection, Guid address, CancellationToken cancellationToken) =>
        ChangeAsync(connection, "UPDATE instance_keeper SET address = NULL WHERE address = $1 RETURNING 1", cancellationToken, address);

    /// <returns>Whether it has changed anything, which all instances are told.</returns>
    private static async Task<bool> ChangeAsync(NpgsqlConnection connection, string change, CancellationToken cancellationToken, params object[] values)
    {
        await using NpgsqlCommand command = new($"WITH changed AS ({change}) SELECT 1 FROM changed, {Tell}", connection);
        foreach (object value in values)
        {
            command.Parameters.Add(value is DBNull
                ? new NpgsqlParameter { Value = value, NpgsqlDbType = NpgsqlTypes.NpgsqlDbType.Uuid } : new NpgsqlParameter { Value = value });
        }
        return await command.ExecuteScalarAsync(cancellationToken) is not null;
    }
}
