using System.Net;
using Coordinator.Silo.Hosting;
using Microsoft.AspNetCore.Connections;
using Npgsql;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// Protects a new cluster with <see cref="InstanceKeys"/> if its Orleans ports would otherwise be open to the network
/// without the operator's consent. Invariant: the first server decides for the whole cluster, and the decision is
/// stored. A cluster that existed before the decision stays unencrypted, because it may include earlier releases.
/// </summary>
internal static class AutomaticKeys
{
    /// <returns>The keys of this server, or null if the server does not use automatic keys.</returns>
    /// <exception cref="NpgsqlException">The database is unavailable.</exception>
    public static async Task<InstanceKeys?> OpenAsync(
        NpgsqlDataSource tables, string connectionString, CoordinatorOptions options, ILogger log, CancellationToken cancellationToken)
    {
        OrleansOptions orleans = options.Orleans!;
        // An in-application instance brings its own keys.
        if (orleans.Secure is not null)
            return null;
        if (orleans.Tls == OrleansTlsMode.None && await DecideAsync(tables, wanted: options.OpenPortWarning is not null, cancellationToken))
            return await InstanceKeys.OpenAsync(connectionString, orleans.DataSource, TimeProvider.System, cancellationToken);
        if (options.OpenPortWarning is { } warning)
            log.ToKnow(warning);
        return null;
    }

    /// <summary>Orleans clients have no keys, so remote ones are rejected unless AllowInsecure is set.</summary>
    public static CoordinatorOptions Apply(InstanceKeys keys, CoordinatorOptions options, ILogger log)
    {
        log.UsingAutomaticKeys();
        return options with
        {
            Orleans = options.Orleans! with
            {
                Secure = connections =>
                {
                    keys.Use(connections);
                    if (!options.AllowInsecure)
                        connections.ConfigureGatewayInboundConnection(inbound => inbound.Use(next => connection => AcceptLocalAsync(connection, next, log)));
                },
            },
        };
    }

    /// <summary>Stores the decision if there is none yet. Concurrent callers get the same result.</summary>
    /// <returns>Whether the cluster uses automatic keys.</returns>
    internal static async Task<bool> DecideAsync(NpgsqlDataSource tables, bool wanted, CancellationToken cancellationToken)
    {
        await using NpgsqlCommand decide = tables.CreateCommand(
            """
            INSERT INTO automatic_keys AS stored (enabled) VALUES ($1 AND NOT EXISTS (SELECT FROM membership))
            ON CONFLICT (one) DO UPDATE SET enabled = stored.enabled
            RETURNING enabled
            """);
        decide.Parameters.Add(new NpgsqlParameter { Value = wanted });
        return await decide.ExecuteScalarAsync(cancellationToken) is true;
    }

    private static Task AcceptLocalAsync(ConnectionContext connection, ConnectionDelegate next, ILogger log)
    {
        if (connection is { RemoteEndPoint: IPEndPoint remote, LocalEndPoint: IPEndPoint local } && remote.Address.Equals(local.Address))
            return next(connection);
        log.OrleansClientRejected(connection.RemoteEndPoint);
        // Orleans closes the connection when its pipeline ends.
        return Task.CompletedTask;
    }
}
