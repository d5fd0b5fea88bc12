namespace Coordinator.Installation.Postgres;

/// <summary>What is logged of the private PostgreSQL, with stable event ids (1020–1031).</summary>
internal static partial class PostgresLog
{
    [LoggerMessage(1020, LogLevel.Information, "Creating a private PostgreSQL {Version} cluster in {Folder}")]
    public static partial void CreatingCluster(this ILogger logger, Version version, string folder);

    [LoggerMessage(1021, LogLevel.Information, "Private PostgreSQL {Version} started, pid {Pid}; its log is in {LogFolder}")]
    public static partial void PostgresStarted(this ILogger logger, Version version, int pid, string logFolder);

    [LoggerMessage(1022, LogLevel.Information, "Private PostgreSQL {Version} is running already, pid {Pid}: adopted; its log is in {LogFolder}")]
    public static partial void PostgresAdopted(this ILogger logger, Version version, int pid, string logFolder);

    [LoggerMessage(1023, LogLevel.Warning, "The private PostgreSQL, pid {Pid}, is gone; starting it again")]
    public static partial void PostgresLost(this ILogger logger, int pid);

    [LoggerMessage(1024, LogLevel.Error, "The private PostgreSQL does not start; trying again in {Delay}. {Problem}")]
    public static partial void PostgresNotRestarted(this ILogger logger, TimeSpan delay, string problem);

    [LoggerMessage(1025, LogLevel.Information, "Private PostgreSQL stopped ({Mode})")]
    public static partial void PostgresStopped(this ILogger logger, string mode);

    [LoggerMessage(1026, LogLevel.Warning, "The private PostgreSQL, pid {Pid}, did not stop in the {Mode} mode; going on to the next")]
    public static partial void PostgresStopEscalated(this ILogger logger, int pid, string mode);

    [LoggerMessage(1027, LogLevel.Warning, "User {User} cannot enter the folders above {Wanted}: the cluster is kept in {Folder} instead, as {Note} says")]
    public static partial void ClusterElsewhere(this ILogger logger, string user, string wanted, string folder, string note);

    [LoggerMessage(1028, LogLevel.Warning, "{Folder} belongs to a data folder that is no longer there: set aside as {Aside}")]
    public static partial void ClusterSetAside(this ILogger logger, string folder, string aside);

    [LoggerMessage(1029, LogLevel.Information, "The pid file of PostgreSQL names process {Pid}, which is not this cluster's: passed over")]
    public static partial void StalePidFile(this ILogger logger, int pid);

    [LoggerMessage(1030, LogLevel.Information, "The private PostgreSQL runs on for the other silos that use it")]
    public static partial void PostgresLeftToOthers(this ILogger logger);

    [LoggerMessage(1031, LogLevel.Information, "{File} was left over from a crash without a word in it, and is deleted")]
    public static partial void BlankPidFile(this ILogger logger, string file);
}
