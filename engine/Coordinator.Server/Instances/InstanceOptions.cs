using System.Net;
using Coordinator.Peers.Storage.Connections;
using Npgsql;

namespace Coordinator.InApplication;

/// <summary>
/// Options that control how an application instance hosts Coordinator and connects to the application's other
/// instances.
/// </summary>
public sealed class InstanceOptions
{
    private bool _isDefaultRead;

    /// <summary>
    /// Gets or sets the connection string of the PostgreSQL database, which must be the same for all instances.
    /// </summary>
    /// <remarks>
    /// PostgreSQL 14 or later is required. The database must exist, except in development and test environments. The
    /// user must be allowed to create schemas, unless Coordinator's schemas already exist.
    /// </remarks>
    /// <value>
    /// The default is the connection string whose name was passed to <c>AddCoordinator</c>, or an empty string.
    /// </value>
    public string ConnectionString { get; set; } = "";

    /// <summary>
    /// A delegate that reads <see cref="ConnectionString"/> from the configuration again, to pick up a rotated
    /// password. Null if the connection string never changes.
    /// </summary>
    internal Func<string?>? ReadAgain { get; set; }

    /// <summary>The first result of <see cref="ReadAgain"/>.</summary>
    internal string? ConfiguredConnectionString { get; set; }

    /// <summary>The credentials for <see cref="ConnectionString"/>, if they have already been resolved.</summary>
    internal DatabaseLogin? Login { get; init; }

    /// <summary>
    /// Gets or sets the application's data source, which is used instead of <see cref="ConnectionString"/>.
    /// </summary>
    /// <remarks>
    /// Coordinator connects with the data source's settings, including rotating passwords and certificates. Its
    /// connections are separate from the data source's pool.
    /// </remarks>
    /// <value>
    /// The default is the data source that was passed to <c>AddCoordinator</c>, or <see langword="null"/>.
    /// </value>
    public NpgsqlDataSource? DataSource { get; set; }

    /// <summary>
    /// Gets or sets a value indicating whether to accept a PostgreSQL server on which <c>fsync</c> or
    /// <c>full_page_writes</c> is off.
    /// </summary>
    /// <remarks>
    /// Enable this option only if the storage is durable without these settings, as on Neon, or if the data is
    /// disposable. Otherwise, a crash of the database machine can corrupt the data, grant a held lock again and repeat
    /// fencing tokens.
    /// </remarks>
    /// <value>
    /// The default is the configuration value <c>Coordinator:AllowFsyncOff</c>. If that is not set, the default is
    /// <see langword="true"/> in development and test environments, and otherwise <see langword="false"/>.
    /// </value>
    public bool AllowFsyncOff { get; set; }

    /// <summary>Gets or sets a value indicating whether the database's failovers never lose a commit.</summary>
    /// <remarks>
    /// By default, new locks wait for 10 seconds after a restart or failover of the database, and all locks end if an
    /// instance does not reach the database within 15 seconds. This option removes both costs. Enable it only if every
    /// promoted standby was synchronous. Otherwise, a lock can have two holders.
    /// </remarks>
    /// <value>
    /// The default is the configuration value <c>Coordinator:LosslessFailovers</c>, or <see langword="false"/> if that
    /// is not set.
    /// </value>
    public bool LosslessFailovers { get; set; }

    /// <summary>
    /// Gets or sets the IP address at which other instances reach this instance. It can be the address of a router that
    /// forwards to this instance.
    /// </summary>
    /// <value>
    /// The default is <see langword="null"/>, which uses the local address from which this instance reaches the
    /// database.
    /// </value>
    public IPAddress? Address { get; set; }

    /// <summary>Gets or sets the port on which this instance listens for other instances.</summary>
    /// <value>The default is 0, which selects a free port and reuses it at the next start.</value>
    public int Port
    {
        get;
        set => (field, IsPortFromConfiguration) = (value, false);
    }

    /// <summary>Whether this instance selects a free port if <see cref="Port"/> is in use.</summary>
    internal bool IsPortFromConfiguration { get; set; }

    /// <summary>Gets or sets how the instances communicate with each other.</summary>
    /// <remarks>
    /// The database stores the mode. An instance that sets this option switches all instances to its mode when it
    /// starts. An instance that does not set the option uses the stored mode.
    /// <para>
    /// Writing back the default that was just read leaves the option unset, because the configuration binder does that
    /// for a missing key. <see cref="UseConnections"/> always sets the option.
    /// </para>
    /// </remarks>
    /// <value>
    /// The default is <see cref="InstanceConnections.Direct"/>, which is the mode of a new cluster except on Azure App
    /// Service, Cloud Run and Heroku.
    /// </value>
    public InstanceConnections Connections
    {
        get
        {
            _isDefaultRead = ChosenConnections is null;
            return ChosenConnections ?? InstanceConnections.Direct;
        }
        set
        {
            // If a key is missing, the configuration binder reads the property and assigns the result to it. Such an
            // assignment is not a choice.
            IsDefaultWrittenBack = _isDefaultRead && value == InstanceConnections.Direct;
            if (!IsDefaultWrittenBack)
                ChosenConnections = value;
            _isDefaultRead = false;
        }
    }

    /// <summary>The mode in the configuration, which applies only if code selects no mode.</summary>
    internal InstanceConnections? ConfiguredConnections { get; set; }

    /// <summary>Reads an environment variable, by which a hosting platform identifies itself.</summary>
    internal Func<string, string?> ReadEnvironment { get; init; } = Environment.GetEnvironmentVariable;

    /// <inheritdoc cref="Server.Hosts.ServerOptions.SupportedLevel"/>
    internal int SupportedLevel { get; set; } = Replica.State.FeatureLevels.Known;

    /// <summary>The largest heap with which an instance takes locks before its silo has started.</summary>
    internal long MaxJoiningHeapBytes { get; set; } = 256 << 20;

    /// <inheritdoc cref="Server.Hosts.ServerOptions.MaxConfigurationMiB"/>
    internal int MaxConfigurationMiB { get; set; }

    /// <summary>The value that was assigned to <see cref="Connections"/>, or null if there is none.</summary>
    internal InstanceConnections? ChosenConnections { get; private set; }

    /// <summary>Whether the last assignment to <see cref="Connections"/> was not counted as a choice.</summary>
    internal bool IsDefaultWrittenBack { get; private set; }

    /// <summary>
    /// Gets or sets the local folder in which this instance records the latest database write that it has observed.
    /// Coordinator uses this information to detect whether the database was restored from an older backup.
    /// </summary>
    /// <value>
    /// The default is <see langword="null"/>, which uses a folder in the user's profile, or otherwise a temporary
    /// folder. If neither is writable, the instance keeps no files.
    /// </value>
    public string? DataFolder
    {
        get;
        set => (field, IsDataFolderFromConfiguration) = (value, false);
    }

    /// <summary>Whether <see cref="DataFolder"/> might have been set for a server on this machine.</summary>
    internal bool IsDataFolderFromConfiguration { get; set; }

    /// <summary>
    /// Gets or sets a value indicating whether to accept the current contents of the database, even if the database was
    /// emptied or restored from a backup.
    /// </summary>
    /// <remarks>
    /// After you empty the database, enable this option, start all instances once, and then disable the option again.
    /// Development and test environments accept an emptied database without it. Do not enable it after a restore,
    /// because the cluster then recovers automatically, and this option would skip the recovery's grace period.
    /// </remarks>
    /// <value>
    /// The default is the configuration value <c>Coordinator:TrustStorage</c>, or <see langword="false"/> if that is
    /// not set.
    /// </value>
    public bool TrustStorage { get; set; }

    /// <summary>
    /// Gets or sets a value indicating whether the application's host starts without waiting for Coordinator.
    /// </summary>
    /// <remarks>
    /// Requests to Coordinator and startup tasks still wait, and the readiness check is unhealthy until Coordinator has
    /// started. Enable this option only if your deployments wait for that check. A deployment that checks only for an
    /// HTTP response can otherwise stop the last old instance before a new one is able to take over.
    /// </remarks>
    /// <value>
    /// The default is the configuration value <c>Coordinator:StartInBackground</c>, or <see langword="false"/> if that
    /// is not set.
    /// </value>
    public bool StartInBackground { get; set; }

    /// <summary>Sets <see cref="Connections"/>, regardless of whether that property was read first.</summary>
    /// <param name="connections">The mode to which all instances switch when this instance starts.</param>
    public void UseConnections(InstanceConnections connections) => (ChosenConnections, IsDefaultWrittenBack, _isDefaultRead) = (connections, false, false);
}

/// <summary>
/// Specifies how the instances of an application communicate with each other. All instances use the mode of the last
/// started instance that set <see cref="InstanceOptions.Connections"/>.
/// </summary>
public enum InstanceConnections
{
    /// <summary>Instances connect to each other over TCP.</summary>
    Direct,

    /// <summary>Instances connect only to the database and exchange messages through it.</summary>
    ThroughDatabase,
}
