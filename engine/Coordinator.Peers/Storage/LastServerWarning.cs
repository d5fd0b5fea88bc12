using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Keeps the last warning of a connection by which a commit counts as unconfirmed (rule 7): PostgreSQL's wait for a
/// synchronous standby has ended without an answer. Any other, such as that transaction ids run out, says nothing of the
/// commit, and is left to the check to tell. Notices of less weight are not asked for.
/// </summary>
internal sealed class LastServerWarning
{
    /// <summary>The source file of all that PostgreSQL says of that wait, in every language and version.</summary>
    private const string WaitForStandby = "syncrep.c";

    private readonly DatabaseConnections _connections;

    public LastServerWarning(NpgsqlConnection connection, DatabaseConnections connections)
    {
        _connections = connections;
        connection.Notice += Noticed;
    }

    public string? Last { get; private set; }

    public void Clear() => Last = null;

    /// <summary>A server that does not say where a warning comes from may mean anything by it.</summary>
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
