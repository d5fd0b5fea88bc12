namespace Coordinator.Installation.Postgres;

/// <summary>
/// The startup settings of the private PostgreSQL server. The settings are passed on the command line, so that a
/// manually edited configuration file cannot disable durability (safety rule 7). Values must not need quoting, because
/// <c>pg_ctl</c> passes them through a shell.
/// </summary>
internal static class PrivatePostgresSettings
{
    /// <summary>
    /// The connection limit, which allows 25 silos with 20 connections each. Unused connection slots take 15 MB of
    /// memory in total and do not slow down startup.
    /// </summary>
    public const int MaxConnections = 500;

    private static readonly string[] Always =
    [
        // Safety rule 7: an acknowledged write must survive a power failure.
        "fsync=on", "synchronous_commit=on", "full_page_writes=on",

        // These settings are tuned for a few writers and for one frequently updated row per peer. The dead versions of
        // those rows must be vacuumed quickly. Each check starts a process for each database, so a shorter interval
        // would dominate the CPU time of an idle server.
        $"max_connections={MaxConnections}", "shared_buffers=64MB", "jit=off", "max_parallel_workers_per_gather=0",
        "min_wal_size=64MB", "max_wal_size=512MB", "autovacuum=on", "autovacuum_naptime=15s",

        // The vacuum cost limit is ten times the default. A deleted Raft snapshot can occupy hundreds of megabytes, and
        // that space must be reclaimed before more snapshots are written.
        "autovacuum_vacuum_cost_limit=2000",

        // No query plan needs detailed statistics, and gathering them for a busy log table costs a fifth of
        // PostgreSQL's time.
        "default_statistics_target=1",

        // Keep one week of logs, with one file per day.
        "logging_collector=on", "log_directory=../" + PostgresFolder.LogFolderName, "log_filename=postgresql-%a.log",
        "log_rotation_age=1d", "log_rotation_size=0", "log_truncate_on_rotation=on", "log_checkpoints=off",
        "cluster_name=coordinator",
    ];

    // Safety rule 7: on macOS and Windows, the default method leaves commits in the drive's volatile cache.
    private static readonly string[] CacheFlush =
        OperatingSystem.IsMacOS() ? ["wal_sync_method=fsync_writethrough"] : OperatingSystem.IsWindows() ? ["wal_sync_method=fsync"] : [];

    /// <summary>
    /// Builds the command line options for PostgreSQL. PostgreSQL listens only on a Unix domain socket. On systems
    /// without such sockets, PostgreSQL listens on the loopback address.
    /// </summary>
    public static string CommandLine(PostgresAddress address) => string.Join(
        ' ',
        Always
            .Concat(CacheFlush)
            .Concat(address.IsSocket
                ? ["listen_addresses=", $"unix_socket_directories={address.Host}", "unix_socket_permissions=0700"]
                : [$"listen_addresses={address.Host}"])
            .Append($"port={address.Port}")
            .Select(setting => "-c " + setting));
}
