using Coordinator.Grains.Storage;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>
/// Builds the effective connection string from the configured connection string, and creates data sources.
/// </summary>
/// <remarks>
/// Invariants: no startup parameter is added that a connection pooler would reject (see
/// <see cref="PostgresSessionConfigurator"/>). No statement is ever canceled at the protocol level (safety rule 7).
/// </remarks>
internal static class DataSourceFactory
{
    /// <summary>
    /// The <see cref="AppContext"/> switch that enables Npgsql's spans for Coordinator's connections. They are off by
    /// default, because they have no parent and would flood the application's traces.
    /// </summary>
    public const string TracingSwitch = "Coordinator.TraceDatabaseCommands";

    private const int ConnectTimeoutSeconds = 5;
    private const int KeepAliveIdleSeconds = 4;
    private const int KeepAliveIntervalSeconds = 2;

    /// <summary>How long a host that was unavailable or a standby is skipped before it is tried again.</summary>
    private const int HostRecheckSeconds = 1;

    /// <summary>
    /// The pool size, which covers the writer, the epoch reader, the health check and <see cref="MaxShared"/> shared
    /// connections.
    /// </summary>
    private const int MaxPool = MaxShared + 4;

    /// <summary>
    /// The maximum number of concurrent activations, loads and snapshot chunk writes. Further operations wait.
    /// </summary>
    public const int MaxShared = 8;

    public static string Build(PeerDatabaseOptions options)
    {
        NpgsqlConnectionStringBuilder settings = ConnectionStringReader.Read(options.ConnectionString);
        if (string.IsNullOrWhiteSpace(settings.Host))
        {
            throw new DatabaseRefusedException("The connection string does not specify a Host.");
        }

        if (options.DataSource is null && settings.Host.Contains(',', StringComparison.Ordinal))
        {
            throw new DatabaseRefusedException(
                $"The connection string specifies several hosts ({settings.Host}), but a peer's state must be stored on a single PostgreSQL server.");
        }

        if (RemoveMultiplexing(settings) && options.DataSource is null)
        {
            throw new DatabaseRefusedException("Multiplexing is not supported. Remove it from the connection string.");
        }

        settings.ApplicationName ??= "coordinator";
        settings.Timeout = ConnectTimeoutSeconds;
        settings.CommandTimeout = 0;
        settings.CancellationTimeout = -1;
        settings.KeepAlive = 0;
        settings.Pooling = true;
        settings.MinPoolSize = 0;
        settings.MaxPoolSize = MaxPool;
        settings.ConnectionLifetime = 0;
        settings.NoResetOnClose = true;
        settings.MaxAutoPrepare = 0;
        settings.Enlist = false;
        if (!IsUnixSocket(settings.Host))
        {
            settings.TcpKeepAlive = true;
            settings.TcpKeepAliveTime = KeepAliveIdleSeconds;
            settings.TcpKeepAliveInterval = KeepAliveIntervalSeconds;
        }

        return settings.ConnectionString;
    }

    /// <summary>
    /// Creates a data source. If the connection string lists several hosts, the data source connects to the writable
    /// host. Npgsql's type loading is disabled, because only built-in types are used and type loading costs PostgreSQL
    /// as much as opening the connection.
    /// </summary>
    /// <param name="application">
    /// The data source whose credentials are used, or <see langword="null"/> to use the credentials in the connection
    /// string.
    /// </param>
    /// <param name="initialize">An optional initializer that runs on each new connection.</param>
    public static NpgsqlDataSource Source(
        string connectionString, NpgsqlDataSource? application, Func<NpgsqlConnection, Task>? initialize = null)
    {
        using InvariantCultureScope invariant = new();
        NpgsqlDataSourceBuilder builder = new(connectionString);
        RemoveMultiplexing(builder.ConnectionStringBuilder);
        builder.ConfigureTypeLoading(types => types.EnableTypeLoading(false));
        if (!AppContext.TryGetSwitch(TracingSwitch, out bool isTraced) || !isTraced)
            builder.ConfigureTracing(tracing => tracing.ConfigureCommandFilter(_ => false).ConfigureBatchFilter(_ => false).EnablePhysicalOpenTracing(false));
        // Only an initialized session ends its statement when the connection closes. Others need the cancel request.
        if (initialize is not null)
            builder.UseLoggerFactory(NpgsqlCancelRequestSuppressor.Instance);
        if (application is not null)
            DataSourceCredentialRegistry.Share(application, builder);
        builder.UsePhysicalConnectionInitializer(
            connection =>
            {
                NpgsqlSocketAccessor.LimitRetransmissions(connection);
                if (initialize is not null)
                    NpgsqlBlockingIoExtensions.Initialize(connection, initialize, TimeSpan.FromSeconds(ConnectTimeoutSeconds));
            },
            connection =>
            {
                NpgsqlSocketAccessor.LimitRetransmissions(connection);
                return initialize?.Invoke(connection) ?? Task.CompletedTask;
            });
        if (builder.ConnectionStringBuilder.Host?.Contains(',', StringComparison.Ordinal) != true)
            return builder.Build();
        builder.ConnectionStringBuilder.TargetSessionAttributes = null;
        builder.ConnectionStringBuilder.HostRecheckSeconds = HostRecheckSeconds;
        return builder.BuildMultiHost().WithTargetSession(TargetSessionAttributes.ReadWrite);
    }

    /// <summary>Parses a connection string in Npgsql's format, regardless of the current culture.</summary>
    public static NpgsqlConnectionStringBuilder Parse(string connectionString)
    {
        using InvariantCultureScope invariant = new();
        return new(connectionString);
    }

    /// <summary>
    /// Turns multiplexing off, and returns whether it was on. The method uses the keyword, because versions after
    /// Npgsql 10 lack the property.
    /// </summary>
    public static bool RemoveMultiplexing(NpgsqlConnectionStringBuilder settings)
    {
        const string Keyword = "Multiplexing";
        return settings.ShouldSerialize(Keyword) && settings[Keyword] is true && settings.Remove(Keyword);
    }

    private static bool IsUnixSocket(string host) => Path.IsPathRooted(host) || host.StartsWith('@');
}
