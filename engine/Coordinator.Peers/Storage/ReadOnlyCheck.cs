using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Checks on a connection that stays open whether its database was made read-only (rule 7). Not thread-safe.
/// </summary>
/// <remarks>
/// <c>ALTER DATABASE</c> and <c>ALTER ROLE</c> do not affect open sessions. The <see cref="HealthMonitor"/> cannot check for
/// them, because its own connection may already lead to the database that replaces theirs.
/// </remarks>
internal sealed class ReadOnlyCheck(DatabaseConnections connections)
{
    /// <summary>By default every 5 s, which is much shorter than the grace period of the replacing database.</summary>
    private const int RunsPerHealthCheck = 12;

    private long _passedAt = connections.Time.GetTimestamp();

    /// <exception cref="DatabaseRefusedException">The database is read-only, and all connections are retired.</exception>
    public async ValueTask RunIfDueAsync(NpgsqlConnection connection)
    {
        if (connections.Time.GetElapsedTime(_passedAt) < connections.CheckInterval / RunsPerHealthCheck)
            return;
        _passedAt = await Watchdog.RunAsync(
            connection,
            async () =>
            {
                await connections.RequireWritableAsync(connection);
                return connections.Time.GetTimestamp();
            },
            connections.WriteTimeout, connections.Time);
    }
}
