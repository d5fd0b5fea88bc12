using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>
/// Records the last warning on a connection that makes a commit unconfirmed (rule 7), which means that PostgreSQL
/// stopped waiting for a synchronous standby. Other warnings, such as those about transaction ID wraparound, are passed
/// to the health check for logging. Notices of lower severity are not requested.
/// </summary>
internal sealed class LastServerWarning
{
    /// <summary>
    /// The PostgreSQL source file that raises all warnings about this wait, in every language and version.
    /// </summary>
    private const string WaitForStandby = "syncrep.c";

    private readonly DatabaseConnections _connections;

    public LastServerWarning(NpgsqlConnection connection, DatabaseConnections connections)
    {
        _connections = connections;
        connection.Notice += Noticed;
    }

    public string? Last { get; private set; }

    public void Clear() => Last = null;

    /// <summary>
    /// Returns whether the warning concerns the commit. A warning without a source file is assumed to concern it.
    /// </summary>
    private static bool IsOfCommit(PostgresNotice notice) =>
        string.IsNullOrEmpty(notice.File) || notice.File.EndsWith(WaitForStandby, StringComparison.Ordinal);

    private void Noticed(object sender, NpgsqlNoticeEventArgs args)
    {
        PostgresNotice notice = args.Notice;
        if (notice.InvariantSeverity is not "WARNING")
        {
            return;
        }

        if (IsOfCommit(notice))
        {
            Last = $"{notice.SqlState}: {notice.MessageText}";
        }
        else
        {
            _connections.KeepWarning(notice);
        }
    }
}
