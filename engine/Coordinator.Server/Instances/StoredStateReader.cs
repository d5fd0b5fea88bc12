using Coordinator.Grains.Recovery;
using Coordinator.Peers.Storage;
using Coordinator.Replica.State;
using Npgsql;

namespace Coordinator.Server.Instances;

/// <summary>
/// Reads the cluster's state from the database without joining the cluster. The result includes every change that was
/// confirmed before the call, because changes are stored before they are confirmed. The snapshot and the log are read
/// consistently.
/// </summary>
internal static class StoredStateReader
{
    /// <summary>Reads the state.</summary>
    /// <returns>The state, which is empty if no instance has run yet.</returns>
    /// <exception cref="NpgsqlException">The database is unavailable.</exception>
    /// <exception cref="RecoveryException">The stored data is corrupt or was written by a later version.</exception>
    public static async Task<CoordinationState> ReadAsync(InstanceDatabase database, CancellationToken cancellationToken) =>
        await ReadGroupsAsync(database, cancellationToken) is [var only]
            ? only
            : throw new RecoveryException("The database contains several groups. Connect to a server or to the endpoint of MapCoordinator instead.");

    /// <summary>Reads the state of each group, ordered by group number.</summary>
    public static async Task<CoordinationState[]> ReadGroupsAsync(InstanceDatabase database, CancellationToken cancellationToken)
    {
        NpgsqlConnectionStringBuilder once = new(database.ConnectionString) { Pooling = false, MaxAutoPrepare = 0 };
        await using NpgsqlDataSource source = ConnectionSettings.Source(once.ConnectionString, database.DataSource);
        try
        {
            await using NpgsqlConnection connection = await source.OpenConnectionAsync(cancellationToken);
            SurvivingDatabase? stored = await SurvivorReader.ReadInUseAsync(
                $"database {connection.Database}", connection, verifiesAll: false, cancellationToken);
            // Fail if any stored data is corrupt. If this method returned only the intact part of the state, the
            // application would not know that the state is stale.
            if (stored?.Damaged is [var damaged, ..])
                throw new RecoveryException($"The stored settings cannot be read: {damaged.Why}");
            return stored is { Survivors.Count: > 0 }
                ? [.. stored.Survivors.GroupBy(peer => peer.Key.Group).OrderBy(group => group.Key)
                    .Select(group => RecoveryPlan.Of([stored with { Survivors = [.. group] }]).State)]
                : [CoordinationState.CreateBlank(Guid.Empty, group: 0)];
        }
        catch (NpgsqlException e) when (InstanceDatabase.IsMissing(e))
        {
            return [CoordinationState.CreateBlank(Guid.Empty, group: 0)];
        }
    }
}
