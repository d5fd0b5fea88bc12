using Coordinator.InApplication;
using Coordinator.Peers.Storage;
using Npgsql;

namespace Coordinator.Server.Instances;

/// <summary>Applies an instance's configured connection mode to the cluster, and reads the cluster's mode.</summary>
/// <remarks>
/// Invariant: the mode changes only when an instance starts with the other mode configured explicitly. An earlier
/// version also deletes the row of the <see cref="PrimaryInstanceRow"/> if it starts without a configured mode. This
/// version therefore records an explicit choice of direct connections, and undoes a deletion that has no such record.
/// </remarks>
internal sealed class ConnectionModeResolver(InstanceOptions options, ILogger log)
{
    private bool _isApplied;

    /// <summary>
    /// Returns whether the instances communicate through the database. Only the first call overrides the choice of
    /// another instance, so that an instance that starts later can change the mode.
    /// </summary>
    public async Task<bool> IsThroughDatabaseAsync(ConnectionSource tables, bool isNewCluster, CancellationToken cancellationToken)
    {
        await using NpgsqlConnection connection = await tables.OpenConnectionAsync(cancellationToken);
        if (options.ChosenConnections == InstanceConnections.ThroughDatabase)
        {
            await PrimaryInstanceRow.BeginAsync(connection, overridesDirect: !_isApplied, cancellationToken);
        }
        else if (options.ChosenConnections is not null && !_isApplied && await PrimaryInstanceRow.EndAsync(connection, cancellationToken))
        {
            InstanceLogMessages.SwitchesToDirect(log);
        }
        InstanceConnections? initial = options.ChosenConnections is null ? options.InitialConnections : null;
        if (isNewCluster && initial == InstanceConnections.ThroughDatabase)
            await PrimaryInstanceRow.BeginAsync(connection, overridesDirect: false, cancellationToken);
        bool isThroughDatabase = await PrimaryInstanceRow.ReadAsync(connection, cancellationToken) is not null;
        if (!_isApplied && initial == (isThroughDatabase ? InstanceConnections.Direct : InstanceConnections.ThroughDatabase))
        {
            InstanceLogMessages.SettingIgnored(
                log, $"Coordinator:Connections is {initial}, but the cluster uses the other mode. To switch it, call UseConnections on the options.");
        }
        if (isThroughDatabase && options.IsDefaultWrittenBack && !_isApplied)
            InstanceLogMessages.KeepsStoredMode(log);
        _isApplied = true;
        return isThroughDatabase;
    }
}
