using Npgsql;

namespace Coordinator.Tests.Postgres;

internal static class StoredEntries
{
    /// <summary>SQL that moves each entry to its own row in the <c>log</c> table, where a test can modify it.</summary>
    public const string Unpack =
        "INSERT INTO coordinator.log SELECT * FROM coordinator.log_entry ON CONFLICT DO NOTHING; DELETE FROM coordinator.log_batch;";

    /// <summary>
    /// Returns the name of the table or view that contains all entries in the database's schema version.
    /// </summary>
    public static async Task<string> AllAsync(NpgsqlConnection connection)
    {
        await using var command = new NpgsqlCommand("SELECT to_regclass('coordinator.log_entry') IS NULL", connection);
        return (bool)(await command.ExecuteScalarAsync())! ? "coordinator.log" : "coordinator.log_entry";
    }
}
