using Microsoft.Extensions.Logging;

namespace Coordinator.Peers.Storage;

/// <summary>The log messages of the <see cref="HostRegistry"/>.</summary>
internal static partial class HostRegistryLogMessages
{
    [LoggerMessage(3054, LogLevel.Warning,
        "The database has failed over. Requests wait for up to {Timeout} until these instances have reached the new database server: {Instances}")]
    public static partial void HostsAreAwaited(ILogger log, string instances, string timeout);

    [LoggerMessage(3055, LogLevel.Warning,
        "These instances did not reach the new database server within {Timeout}, and might have granted locks on the former one: {Instances}. "
        + "Coordinator recovers as after data loss. If your database's failovers never lose commits, set Coordinator:LosslessFailovers to true")]
    public static partial void HostsAreOverdue(ILogger log, string instances, string timeout);

    [LoggerMessage(3056, LogLevel.Warning,
        "A database failover has lost changes that this instance made to group {Group}. The instance has reported the loss, and the group will recover")]
    public static partial void ActivationLost(ILogger log, int group);

    [LoggerMessage(3057, LogLevel.Debug, "This instance could not renew its record in the database: {Why}")]
    public static partial void RecordNotRenewed(ILogger log, string why);
}
