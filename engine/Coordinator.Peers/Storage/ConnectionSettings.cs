using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// The connection string as given, with what rule 7 fixes laid over it. Invariant: no setting of role, database or
/// caller outlives this, and nothing cancels a statement at the protocol's level.
/// </summary>
internal static class ConnectionSettings
{
    // Session defaults sent at start-up: they win over ALTER ROLE and ALTER DATABASE, and a transaction pooler refuses
    // them. The planner's settings keep the prepared statements on the primary keys, whatever the statistics say of
    // tables that were just created or emptied. Do not add default_transaction_read_only: operators use it to freeze a
    // database that another one replaces.
    private const string SessionDefaults =
        """
        -c synchronous_commit=on
        -c statement_timeout=0
        -c lock_timeout=0
        -c idle_in_transaction_session_timeout=5s
        -c default_transaction_isolation=read\ committed
        -c default_transaction_deferrable=off
        -c client_min_messages=warning
        -c tcp_keepalives_idle=4
        -c tcp_keepalives_interval=2
        -c tcp_keepalives_count=3
        -c tcp_user_timeout=10s
        -c plan_cache_mode=force_generic_plan
        -c enable_seqscan=off
        -c enable_hashjoin=off
        -c enable_mergejoin=off
        -c enable_tidscan=on
        -c jit=off
        """;

    private const int ConnectTimeoutSeconds = 5;
    private const int KeepAliveIdleSeconds = 4;
    private const int KeepAliveIntervalSeconds = 2;

    /// <summary>For so long a server that was away, or a standby, is not asked again.</summary>
    private const int HostRecheckSeconds = 1;

    /// <summary>The writer, the epoch reader, the check, and <see cref="SharedMax"/> others.</summary>
    private const int PoolMax = SharedMax + 4;

    /// <summary>Activations, loads and snapshot chunks at one time; more wait.</summary>
    public const int SharedMax = 8;

    public static string Build(PeerDatabaseOptions options)
    {
        NpgsqlConnectionStringBuilder settings = ConnectionStringReader.Read(options.ConnectionString);
        if (string.IsNullOrWhiteSpace(settings.Host))
        {
            throw new DatabaseRefusedException("The connection string names no Host.");
        }

        if (options.DataSource is null && settings.Host.Contains(',', StringComparison.Ordinal))
        {
            throw new DatabaseRefusedException(
                $"The connection string names several hosts ({settings.Host}): a peer's state lives on one server.");
        }

        if (options.DataSource is null && settings.Multiplexing)
        {
            throw new DatabaseRefusedException("Multiplexing in the connection string is not supported: remove it.");
        }

        settings.Options = $"{settings.Options} {SessionDefaults.ReplaceLineEndings(" ")}".TrimStart();
        settings.ApplicationName ??= "coordinator";
        settings.Timeout = ConnectTimeoutSeconds;
        settings.CommandTimeout = 0;
        settings.CancellationTimeout = -1;
        settings.KeepAlive = 0;
        settings.Pooling = true;
        settings.MinPoolSize = 0;
        settings.MaxPoolSize = PoolMax;
        settings.ConnectionLifetime = 0;
        settings.NoResetOnClose = true;
        settings.MaxAutoPrepare = 0;
        settings.Enlist = false;
        settings.Multiplexing = false;
        if (!IsUnixSocket(settings.Host))
        {
            settings.TcpKeepAlive = true;
            settings.TcpKeepAliveTime = KeepAliveIdleSeconds;
            settings.TcpKeepAliveInterval = KeepAliveIntervalSeconds;
        }

        return settings.ConnectionString;
    }

    /// <summary>
    /// With PostgreSQL's built-in types alone: nothing here uses others, and reading the server's list of them would cost it as
    /// much as the connection itself. Of several hosts the one that takes writes.
    /// </summary>
    /// <param name="application">As whose connections these log in; null: as the connection string says.</param>
    /// <param name="initialize">What each connection goes through first; null: nothing.</param>
    public static NpgsqlDataSource Source(
        string connectionString, NpgsqlDataSource? application, Func<NpgsqlConnection, Task>? initialize = null)
    {
        NpgsqlDataSourceBuilder builder = new(connectionString);
        builder.ConfigureTypeLoading(types => types.EnableTypeLoading(false));
        if (application is not null)
            DataSourceLogin.Share(application, builder);
        if (initialize is not null)
        {
            builder.UsePhysicalConnectionInitializer(
                _ => throw new NotSupportedException("Connections are opened asynchronously."), initialize);
        }
        if (builder.ConnectionStringBuilder.Host?.Contains(',', StringComparison.Ordinal) != true)
            return builder.Build();
        builder.ConnectionStringBuilder.TargetSessionAttributes = null;
        builder.ConnectionStringBuilder.HostRecheckSeconds = HostRecheckSeconds;
        return builder.BuildMultiHost().WithTargetSession(TargetSessionAttributes.ReadWrite);
    }

    private static bool IsUnixSocket(string host) => Path.IsPathRooted(host) || host.StartsWith('@');
}
