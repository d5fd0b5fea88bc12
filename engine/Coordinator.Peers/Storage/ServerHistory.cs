using Coordinator.Replica.Storage;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>Where a server's write-ahead log stands.</summary>
internal static class ServerHistory
{
    /// <summary>
    /// The position is flushed: what is only inserted may be gone after a crash that loses nothing. Some managed servers don't tell all of it, as Aurora;
    /// then what is not told is 0. Outside of a transaction, which a refusal would end.
    /// </summary>
    public static async Task<DatabaseMoment> ReadMomentAsync(NpgsqlConnection connection)
    {
        // The timeline is in the name of the file that is written to; the control file has it as of the last checkpoint.
        return await TryReadAsync(
                connection,
                """
                SELECT (SELECT system_identifier FROM pg_control_system()),
                       ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::bigint,
                       (pg_current_wal_flush_lsn() - '0/0'::pg_lsn)::bigint
                """)
            ?? await TryReadAsync(connection, "SELECT system_identifier, 0::bigint, 0::bigint FROM pg_control_system()")
            ?? default;
    }

    private static async Task<DatabaseMoment?> TryReadAsync(NpgsqlConnection connection, string sql)
    {
        await using var command = new NpgsqlCommand(sql, connection);
        try
        {
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
            await reader.ReadAsync();
            return new DatabaseMoment(reader.GetInt64(0), reader.GetInt64(1), reader.GetInt64(2));
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.ObjectNotInPrerequisiteState or PostgresErrorCodes.FeatureNotSupported
            or PostgresErrorCodes.InsufficientPrivilege or PostgresErrorCodes.UndefinedFunction)
        {
            return null;
        }
    }
}
