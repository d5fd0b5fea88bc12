using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// The first connection: waits for a server that is starting, takes no refusal for a delay, migrates.
/// </summary>
internal static class DatabaseOpener
{
    /// <returns>The version of the schema.</returns>
    public static async Task<int> MigrateAsync(
        DatabaseConnections connections, PeerDatabaseOptions options, ILogger log, CancellationToken cancellationToken)
    {
        int version = 0;
        Task<bool> OpenAsync() => connections.UseAsync(
            async connection =>
            {
                (int found, version) = await Migrator.MigrateAsync(connection, SchemaMigrations.Steps);
                StorageLog.Opened(log, connection.Database, connection.Host!, version, found);
                return true;
            },
            cancellationToken);
        try
        {
            // The pause before the next try is the connections' own.
            await WaitAsync(OpenAsync, options.OpenTimeout, TimeSpan.Zero, connections.Time, log, cancellationToken);
            return version;
        }
        catch (PostgresException e) when (!IsDelay(e))
        {
            throw new DatabaseRefusedException($"PostgreSQL refuses: {e.MessageText} ({e.SqlState}).", e);
        }
    }

    /// <summary>Tries until the server is there, for as long as <paramref name="patience"/>. What it refuses is told at once.</summary>
    public static async Task WaitAsync(
        Func<Task> open, TimeSpan patience, TimeSpan pause, TimeProvider time, ILogger log, CancellationToken cancellationToken)
    {
        string? told = null;
        for (long started = time.GetTimestamp(); ; await Task.Delay(pause, time, cancellationToken))
        {
            try
            {
                await open();
                return;
            }
            catch (Exception e) when (IsDelay(e) && time.GetElapsedTime(started) < patience)
            {
                if (e.Message != told)
                    StorageLog.OpenWaits(log, told = e.Message);
            }
        }
    }

    private static bool IsDelay(Exception e) => e is PostgresException told
        ? told.SqlState == PostgresErrorCodes.CannotConnectNow || told.IsTransient
        : e is not DatabaseRefusedException && DatabaseConnections.IsFault(e);
}
