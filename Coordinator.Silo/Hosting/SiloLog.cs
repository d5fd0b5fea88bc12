using System.Net;

namespace Coordinator.Silo.Hosting;

/// <summary>Every message that the silo's process logs, with its stable event id (1000–1099, without those of the private PostgreSQL).</summary>
internal static partial class SiloLog
{
    [LoggerMessage(1000, LogLevel.Information, "Data folder {Folder}")]
    public static partial void DataFolderTaken(this ILogger logger, string folder);

    [LoggerMessage(1001, LogLevel.Information, "Using the PostgreSQL of ConnectionStrings:Coordinator: {Server}")]
    public static partial void UsingConnectionString(this ILogger logger, string server);

    [LoggerMessage(1002, LogLevel.Information, "Stopping: {Reason}")]
    public static partial void Stopping(this ILogger logger, string reason);

    [LoggerMessage(1003, LogLevel.Information, "Stopped")]
    public static partial void Stopped(this ILogger logger);

    [LoggerMessage(1004, LogLevel.Warning, "Listening on {Address}, which is not loopback, {Without} (AllowInsecure)")]
    public static partial void ListeningInsecurely(this ILogger logger, string address, string without);

    [LoggerMessage(1005, LogLevel.Error, "The peers are still busy after {Patience}; going on without them")]
    public static partial void GroupNotStopped(this ILogger logger, TimeSpan patience);

    [LoggerMessage(1006, LogLevel.Critical, "Another process is silo {SiloId}, as silo {Told} says: this one stops")]
    public static partial void SiloIdTaken(this ILogger logger, string siloId, string told);

    [LoggerMessage(1008, LogLevel.Warning, "This has no effect: {Setting}")]
    public static partial void SettingNotUsed(this ILogger logger, string setting);

    [LoggerMessage(1009, LogLevel.Warning, "{Note}")]
    public static partial void ToKnow(this ILogger logger, string note);

    [LoggerMessage(1010, LogLevel.Information, "Coordinator is ready at {Url}")]
    public static partial void Ready(this ILogger logger, string url);

    [LoggerMessage(1011, LogLevel.Information, "Clients are shown the certificate in {File}, which ends at {Ends:u}")]
    public static partial void CertificateTaken(this ILogger logger, string file, DateTimeOffset ends);

    [LoggerMessage(1012, LogLevel.Warning, "The certificate in {File} ends at {Ends:u}: clients refuse it from then on. Renew the file; no restart is needed")]
    public static partial void CertificateEnds(this ILogger logger, string file, DateTimeOffset ends);

    [LoggerMessage(1013, LogLevel.Error, "{Problem} Clients are still shown the one before")]
    public static partial void CertificateRefused(this ILogger logger, string problem);

    [LoggerMessage(1014, LogLevel.Warning, "Metrics, traces or logs do not arrive at the collector that OTEL_… names: {Reason}")]
    public static partial void TelemetryNotSent(this ILogger logger, string reason);

    [LoggerMessage(1015, LogLevel.Warning, "Whoever started this service cannot be told how it is: {Problem}")]
    public static partial void ServiceManagerNotTold(this ILogger logger, string problem);

    [LoggerMessage(1016, LogLevel.Critical, "The service has ended with code {ExitCode}. {Problem}")]
    public static partial void ServiceEnded(this ILogger logger, int exitCode, string problem);

    [LoggerMessage(1017, LogLevel.Warning, "The certificate in {File}, which the silo makes itself, cannot be renewed now; the next try is in a day. {Problem}")]
    public static partial void CertificateNotRenewed(this ILogger logger, string file, string problem);

    [LoggerMessage(1018, LogLevel.Warning, "The certificate in {File} begins at {Begins:u}: clients refuse it until then. This machine's clock is wrong, or the one was that it was made by")]
    public static partial void CertificateBegins(this ILogger logger, string file, DateTimeOffset begins);

    [LoggerMessage(1019, LogLevel.Warning,
        "The certificate in {File} names its purposes (extended key usage), and not that of servers (serverAuth): clients and other silos refuse it")]
    public static partial void CertificateNotForServers(this ILogger logger, string file);

    [LoggerMessage(1040, LogLevel.Warning, "The disk of {Folder} is nearly full: {Free} are free, of {Size}. PostgreSQL stops when nothing is left")]
    public static partial void DiskNearlyFull(this ILogger logger, string folder, string free, string size);

    [LoggerMessage(1041, LogLevel.Information, "The disk of {Folder} has room again: {Free}")]
    public static partial void DiskHasRoom(this ILogger logger, string folder, string free);

    [LoggerMessage(1042, LogLevel.Warning, "Another silo's clock differs from this machine's by {Offset}: one of them is wrong. Have both set by NTP")]
    public static partial void ClocksDiffer(this ILogger logger, TimeSpan offset);

    [LoggerMessage(1043, LogLevel.Warning, "The disk of {Folder} cannot be looked at: {Problem}")]
    public static partial void DiskNotSeen(this ILogger logger, string folder, string problem);

    [LoggerMessage(1044, LogLevel.Warning,
        "The configuration of group {Group} takes {Size} MiB, and {Limit} are the limit: then it takes no more puts until something is deleted")]
    public static partial void ConfigurationNearlyFull(this ILogger logger, int group, long size, long limit);

    [LoggerMessage(1045, LogLevel.Warning,
        "Whoever is let in may administer this cluster, as no access policy is enabled: put one with the operator's token (PUT /v1/access, or coordctl access put)")]
    public static partial void AllAdminister(this ILogger logger);

    [LoggerMessage(1046, LogLevel.Error,
        "Silo {Silo} encrypts secret values with a key that this one lacks: give all silos the same file (Secrets:KeyFile)")]
    public static partial void SecretKeyMissing(this ILogger logger, string silo);

    [LoggerMessage(1047, LogLevel.Warning,
        "The cluster was restored, and nobody gets a lock until {Until:u}: whoever held one before may still work. If none of them does any more, coordctl end-hold-back ends this")]
    public static partial void GrantsHeldBack(this ILogger logger, DateTimeOffset until);

    [LoggerMessage(1048, LogLevel.Information, "The restored cluster grants locks again")]
    public static partial void GrantsAgain(this ILogger logger);

    [LoggerMessage(1049, LogLevel.Warning,
        "{Sessions} sessions of group {Group} have waited for each other for more than a minute: none of them goes on until one gives up, or is ended")]
    public static partial void Deadlock(this ILogger logger, int sessions, int group);

    [LoggerMessage(1060, LogLevel.Information, "The secret in {File} is another one now, and counts from now on")]
    public static partial void SecretTaken(this ILogger logger, string file);

    [LoggerMessage(1061, LogLevel.Error, "The secret in {File} cannot be used, and the one before still counts: {Problem}")]
    public static partial void SecretRefused(this ILogger logger, string file, string problem);

    [LoggerMessage(1062, LogLevel.Warning,
        "The data folder {Folder} is a copy of {Original}. If a silo runs there still, both give out the same locks and tokens: stop one of them. What it has "
        + "granted since the copy was made is not known here")]
    public static partial void FolderCopied(this ILogger logger, string folder, string original);

    [LoggerMessage(1063, LogLevel.Information, "The servers of this cluster encrypt and authenticate their connections with automatic keys")]
    public static partial void UsingAutomaticKeys(this ILogger logger);

    [LoggerMessage(1064, LogLevel.Warning,
        "Rejected an Orleans client at {Address}: only clients on this machine are allowed. To allow other machines, set Coordinator:Orleans:Tls "
        + "to Require on all servers, or set Coordinator:AllowInsecure to true if the network is trusted")]
    public static partial void OrleansClientRejected(this ILogger logger, EndPoint? address);

    [LoggerMessage(1050, LogLevel.Information, "Backup {Folder} is made and verified: {Groups} groups, {Bytes} bytes")]
    public static partial void BackupMade(this ILogger logger, string folder, int groups, long bytes);

    [LoggerMessage(1051, LogLevel.Error, "No backup was made, the next try is in {Delay}: {Problem}")]
    public static partial void BackupFailed(this ILogger logger, TimeSpan delay, string problem);

    [LoggerMessage(1052, LogLevel.Warning, "The old backup {Folder} cannot be deleted: {Problem}")]
    public static partial void BackupNotDeleted(this ILogger logger, string folder, string problem);

    [LoggerMessage(1053, LogLevel.Warning, "Somebody has waited for {Waited} in group {Group}: the holder may hang")]
    public static partial void LongWait(this ILogger logger, TimeSpan waited, int group);
}
