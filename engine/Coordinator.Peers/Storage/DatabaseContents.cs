using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>Looks at a database before anything is made in it.</summary>
public static class DatabaseContents
{
    /// <summary>Whether any silo has kept something there.</summary>
    /// <exception cref="NpgsqlException">The database cannot be used.</exception>
    public static async Task<bool> HasClusterAsync(string connectionString)
    {
        NpgsqlConnectionStringBuilder settings = ConnectionStringReader.Read(connectionString);
        settings.Pooling = false;
        await using NpgsqlConnection connection = new(settings.ConnectionString);
        await connection.OpenAsync();
        await using NpgsqlCommand look = new(
            "SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname IN ('coordinator', 'coordinator_orleans'))", connection);
        return (bool)(await look.ExecuteScalarAsync())!;
    }
}
