namespace Coordinator.Installation.Postgres;

/// <summary>
/// The settings that the private server is started with. They stand on its command line, so that a file edited by hand
/// cannot switch off what rule 7 asks for. No value may need quoting: pg_ctl passes them through a shell.
/// </summary>
internal static class PrivateServerSettings
{
    /// <summary>For 25 silos that take 20 each. Those that nobody takes cost 15 MB together, and no time at the start.</summary>
    public const int ConnectionsMax = 500;

    private static readonly string[] Always =
    [
        // Rule 7. An acknowledged write outlives a power cut.
        "fsync=on", "synchronous_commit=on", "full_page_writes=on",

        // A handful of writers, one hot row for each peer, whose dead versions are to go soon.
        $"max_connections={ConnectionsMax}", "shared_buffers=64MB", "jit=off", "max_parallel_workers_per_gather=0",
        "min_wal_size=64MB", "max_wal_size=512MB", "autovacuum=on", "autovacuum_naptime=5s",

        // Ten times the default: an old snapshot of hundreds of megabytes has to be gone before the next ones are written.
        "autovacuum_vacuum_cost_limit=2000",

        // No plan needs finer statistics, and to gather those of a busy log took a fifth of the server's time.
        "default_statistics_target=1",

        // A log of one week, a file for each day.
        "logging_collector=on", "log_directory=../" + PostgresFolder.LogFolderName, "log_filename=postgresql-%a.log",
        "log_rotation_age=1d", "log_rotation_size=0", "log_truncate_on_rotation=on", "log_checkpoints=off",
        "cluster_name=coordinator",
    ];

    /// <summary>On Unix the server listens on no network at all; where there are no such sockets, on loopback.</summary>
    public static string CommandLine(ServerAddress address) => string.Join(
        ' ',
        Always
            .Concat(address.IsSocket
                ? ["listen_addresses=", $"unix_socket_directories={address.Host}", "unix_socket_permissions=0700"]
                : [$"listen_addresses={address.Host}"])
            .Append($"port={address.Port}")
            .Select(setting => "-c " + setting));
}
