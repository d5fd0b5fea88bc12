using Coordinator.Grains.Recovery;
using Coordinator.Grains.Storage;
using Coordinator.Replica.State;
using Npgsql;

namespace Coordinator.InApplication;

/// <summary>
/// What the database has of the instances' cluster, read without taking part in it. Invariant: it has each change that was confirmed before the call,
/// since that is when it is stored: the log is applied to the snapshot, and both are of one moment.
/// </summary>
internal static class StoredState
{
    /// <returns>An empty one where no instance has run yet.</returns>
    /// <exception cref="NpgsqlException">The database cannot be used now.</exception>
    /// <exception cref="RecoveryException">What is stored is damaged, or a later program's.</exception>
    public static async Task<CoordinationState> ReadAsync(InstanceDatabase database, CancellationToken cancellationToken)
    {
        NpgsqlConnectionStringBuilder once = new(database.ConnectionString) { Pooling = false, Multiplexing = false };
        await using NpgsqlDataSource source = ConnectionSettings.Source(once.ConnectionString, database.DataSource);
        try
        {
            await using NpgsqlConnection connection = await source.OpenConnectionAsync(cancellationToken);
            SurvivingDatabase? stored = await SurvivorReader.ReadInUseAsync($"database {connection.Database}", connection, cancellationToken);
            // What comes before the damage may be old, and nobody would know.
            if (stored?.Damaged is [var damaged, ..])
                throw new RecoveryException($"Stored settings can't be read: {damaged.Why}");
            return stored is { Survivors.Count: > 0 }
                ? RecoveryPlan.Of([stored]).State
                : CoordinationState.CreateBlank(Guid.Empty, group: 0);
        }
        catch (NpgsqlException e) when (InstanceDatabase.IsMissing(e))
        {
            return CoordinationState.CreateBlank(Guid.Empty, group: 0);
        }
    }
}
