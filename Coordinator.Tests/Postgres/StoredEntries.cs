using Npgsql;

namespace Coordinator.Tests.Postgres;

internal static class StoredEntries
{
    /// <summary>Gives each entry a row of its own in the table <c>log</c>, where a test can change it.</summary>
    public const string Unpack =
        "INSERT INTO coordinator.log SELECT * FROM coordinator.log_entry ON CONFLICT DO NOTHING; DELETE FROM coordinator.log_batch;";

    /// <summary>The table or view that has all entries, in the schema that the database has.</summary>
    public static async Task<string> AllAsync(NpgsqlConnection connection)
    {
        await using var command = new NpgsqlCommand("SELECT to_regclass('coordinator.log_entry') IS NULL", connection);
        return (bool)(await command.ExecuteScalarAsync())! ? "coordinator.log" : "coordinator.log_entry";
    }
}
