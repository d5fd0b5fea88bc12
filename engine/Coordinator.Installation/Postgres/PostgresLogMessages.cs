namespace Coordinator.Installation.Postgres;

/// <summary>The log messages of the private PostgreSQL. Event IDs 1020 to 1033 are stable.</summary>
internal static partial class PostgresLogMessages
{
    [LoggerMessage(1020, LogLevel.Information, "Creating a private PostgreSQL {Version} cluster in {Folder}")]
    public static partial void CreatingCluster(this ILogger logger, Version version, string folder);

    [LoggerMessage(1021, LogLevel.Information, "Private PostgreSQL {Version} started, pid {Pid}; its log is in {LogFolder}")]
    public static partial void PostgresStarted(this ILogger logger, Version version, int pid, string logFolder);

    [LoggerMessage(1022, LogLevel.Information, "Adopted the private PostgreSQL {Version} that is already running with pid {Pid}; its log is in {LogFolder}")]
    public static partial void PostgresAdopted(this ILogger logger, Version version, int pid, string logFolder);

    [LoggerMessage(1023, LogLevel.Warning, "The private PostgreSQL with pid {Pid} has exited or is unreachable. Restarting it")]
    public static partial void PostgresLost(this ILogger logger, int pid);

    [LoggerMessage(1024, LogLevel.Error, "The private PostgreSQL failed to start. Retrying in {Delay}. {Problem}")]
    public static partial void PostgresNotRestarted(this ILogger logger, string delay, string problem);

    [LoggerMessage(1025, LogLevel.Information, "Private PostgreSQL stopped ({Mode})")]
    public static partial void PostgresStopped(this ILogger logger, string mode);

    [LoggerMessage(1026, LogLevel.Warning, "The private PostgreSQL with pid {Pid} did not stop in {Mode} mode. Escalating to the next shutdown mode")]
    public static partial void PostgresStopEscalated(this ILogger logger, int pid, string mode);

    [LoggerMessage(1027, LogLevel.Warning,
        "User {User} cannot traverse the parent folders of {Wanted}, so the PostgreSQL cluster is stored in {Folder}. The location is recorded in {Note}")]
    public static partial void ClusterElsewhere(this ILogger logger, string user, string wanted, string folder, string note);

    [LoggerMessage(1028, LogLevel.Warning, "Renamed {Folder} to {Aside} because its data folder no longer exists")]
    public static partial void ClusterSetAside(this ILogger logger, string folder, string aside);

    [LoggerMessage(1029, LogLevel.Information, "Ignoring the stale PostgreSQL pid file, because process {Pid} does not belong to this PostgreSQL cluster")]
    public static partial void StalePidFile(this ILogger logger, int pid);

    [LoggerMessage(1030, LogLevel.Information, "The private PostgreSQL keeps running because other servers are using it")]
    public static partial void PostgresLeftToOthers(this ILogger logger);

    [LoggerMessage(1031, LogLevel.Information, "Deleting the empty file {File}, which was left by a crash")]
    public static partial void BlankPidFile(this ILogger logger, string file);

    [LoggerMessage(1032, LogLevel.Information,
        "PostgreSQL was not found. Downloading it with {PackageManager} into {Folder}. To disable this, set Coordinator:Postgres:Download to false")]
    public static partial void DownloadingPostgres(this ILogger logger, string packageManager, string folder);

    [LoggerMessage(1033, LogLevel.Information, "PostgreSQL download: {Step}")]
    public static partial void DownloadProgress(this ILogger logger, string step);
}
