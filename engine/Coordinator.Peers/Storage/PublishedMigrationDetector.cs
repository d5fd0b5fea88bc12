using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>
/// Detects a pending schema migration that would stop a logical replication subscriber. PostgreSQL replicates no DDL,
/// and a subscription that fails on one table also stops replicating the application's tables.
/// </summary>
internal static class PublishedMigrationDetector
{
    /// <summary>Returns the warning for operators, or <see langword="null"/> if no subscriber is at risk.</summary>
    public static async Task<string?> FindWarningAsync(NpgsqlConnection connection)
    {
        if (await ReadPublicationsAsync(connection) is not { } publications)
            return null;
        int version = await SchemaMigrator.ReadVersionAsync(connection, int.MaxValue);
        string[] changes = [.. SchemaMigrations.Steps.Skip(version).Select(step => step.SubscriberChange).OfType<string>()];
        if (version == 0 || changes.Length == 0)
            return null;
        // A new cluster migrates at its first activation, without a confirmation.
        await using NpgsqlCommand used = new("SELECT EXISTS (SELECT FROM coordinator.peer WHERE write_seq > 0)", connection);
        return await used.ExecuteScalarAsync() is true
            ? $"Database {connection.Database} publishes Coordinator's tables ({publications}). After the upgrade is confirmed, the next restart or takeover "
                + $"changes those tables, which stops logical subscribers that lack the change. First, on each subscriber, {string.Join(", and ", changes)}."
            : null;
    }

    // Read the catalogs directly, because pg_publication_tables examines every published table of the application.
    private static async Task<string?> ReadPublicationsAsync(NpgsqlConnection connection)
    {
        string bySchema = connection.PostgreSqlVersion.Major >= 15
            ? "OR oid IN (SELECT pnpubid FROM pg_publication_namespace WHERE pnnspid = to_regnamespace('coordinator'))"
            : "";
        await using NpgsqlCommand read = new(
            $"""
            SELECT string_agg(pubname::text, ', ' ORDER BY pubname) FROM pg_publication
            WHERE puballtables OR oid IN (SELECT prpubid FROM pg_publication_rel WHERE prrelid = to_regclass('coordinator.peer')) {bySchema}
            """,
            connection);
        try
        {
            return await read.ExecuteScalarAsync() as string;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            // A server that hides these catalogs is still healthy.
            return null;
        }
    }
}
