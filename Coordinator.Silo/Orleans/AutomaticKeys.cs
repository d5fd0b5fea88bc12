using System.Net;
using Coordinator.Server.Orleans;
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
    /// <summary>Applies the cluster's decision.</summary>
    /// <returns>
    /// The options to start the silo with, and its automatic keys if it uses them. The caller disposes the keys.
    /// </returns>
    /// <exception cref="NpgsqlException">The database is unavailable.</exception>
    public static async Task<(CoordinatorOptions Options, InstanceKeys? Keys)> SecureAsync(
        NpgsqlDataSource tables, string connectionString, CoordinatorOptions options, ILogger log, CancellationToken cancellationToken)
    {
        OrleansOptions orleans = options.Orleans!;
        if (orleans.Tls == OrleansTlsMode.Require)
            return (options, null);
        if (!await DecideAsync(tables, wanted: options.OpenPortWarning is not null, cancellationToken))
        {
            if (options.OpenPortWarning is { } warning)
                log.ToKnow(warning);
            return (options, null);
        }
        // Accept and Prefer would admit connections without a certificate.
        if (orleans.Tls != OrleansTlsMode.None)
        {
            log.ToKnow($"This server uses Require instead of {orleans.Tls} for Coordinator:Orleans:Tls, because its cluster admits only "
                + "authenticated connections. Set the option to Require on all servers.");
            return (options with { Orleans = orleans with { Tls = OrleansTlsMode.Require } }, null);
        }
        InstanceKeys keys = await InstanceKeys.OpenAsync(connectionString, orleans.DataSource, TimeProvider.System, cancellationToken);
        return (Apply(keys, options, log), keys);
    }

    /// <summary>Orleans clients have no keys, so remote ones are rejected unless AllowInsecure is set.</summary>
    private static CoordinatorOptions Apply(InstanceKeys keys, CoordinatorOptions options, ILogger log)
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
        // Orleans ignores unknown keys in this table. A new table would block the restore of an earlier release's dump,
        // because "pg_restore --clean" cannot drop a schema that contains a table missing from the dump.
        await using NpgsqlCommand decide = tables.CreateCommand(
            """
            INSERT INTO OrleansQuery AS stored (QueryKey, QueryText)
            VALUES ('CoordinatorAutomaticKeys', ($1 AND NOT EXISTS (SELECT FROM membership))::text)
            ON CONFLICT (QueryKey) DO UPDATE SET QueryText = stored.QueryText
            RETURNING QueryText::boolean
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
