using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Tells damage on a server's disk from a server that can't be used now: it answers, and can't read what it has stored. That
/// concerns the peers whose rows were asked for, and no others (rule 9).
/// </summary>
internal static class DamagedStorage
{
    /// <summary>What is damaged; null: nothing says so.</summary>
    public static string? Describe(Exception problem) => problem switch
    {
        CorruptRowException damaged => damaged.Row,
        // A page that doesn't fit its checksum or its form, a file that is too short, parts of a value that are missing, an index
        // that contradicts its table.
        PostgresException { SqlState: PostgresErrorCodes.DataCorrupted or PostgresErrorCodes.IndexCorrupted } said => DescribeAnswer(said),
        _ => null,
    };

    /// <summary>
    /// What is damaged, if the same is said again and again: a disk or network volume may fail for a moment too, and without checksums
    /// of its pages a server stumbles over damaged ones in any way; null: nothing says so.
    /// </summary>
    public static string? DescribeIfItLasts(Exception problem) => problem is PostgresException
    {
        SqlState: PostgresErrorCodes.InternalError or PostgresErrorCodes.SystemError or PostgresErrorCodes.IoError
            or PostgresErrorCodes.UndefinedFile,
    } said
        ? DescribeAnswer(said)
        : null;

    private static string DescribeAnswer(PostgresException said) => $"PostgreSQL can't read it: {said.MessageText} ({said.SqlState})";
}
