using System.Globalization;
using System.Text;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// The contents of <c>postmaster.pid</c>. PostgreSQL writes the file line by line during startup and deletes it at the
/// end of shutdown. The file can be stale. The <see cref="Postmaster"/> class detects stale files.
/// </summary>
internal sealed record PostmasterPidFile(
    int Pid, string DataFolder, DateTimeOffset StartedAt, int Port, string SocketFolder, string Status)
{
    public const string Name = "postmaster.pid";

    // No operating system assigns a process ID this high.
    private const string ImpossiblePid = "99999999";

    public bool IsReady => Status == "ready";

    /// <summary>
    /// Reads <c>postmaster.pid</c>. Returns <see langword="null"/> if the file is missing or PostgreSQL has not yet
    /// written the line that contains the socket folder.
    /// </summary>
    public static PostmasterPidFile? Read(string clusterFolder)
    {
        try
        {
            return Parse(File.ReadAllText(Path.Combine(clusterFolder, Name)));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns whether <c>postmaster.pid</c> exists but is blank. PostgreSQL creates the file and then fills it
    /// immediately. The file stays blank if a kill or power failure occurs between those two steps. PostgreSQL does not
    /// start while a blank file exists.
    /// </summary>
    public static bool IsBlank(string clusterFolder)
    {
        try
        {
            return File.ReadAllText(Path.Combine(clusterFolder, Name)).All(c => c is '\0' or '\n');
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    internal static PostmasterPidFile? Parse(string text)
    {
        // The lines are the pid, data folder, start time in Unix seconds, port, socket folder, listen address, shared
        // memory key and status.
        string[] lines = text.Split('\n');
        if (lines.Length <= 5)
            return null;

        if (!int.TryParse(lines[0], NumberStyles.Integer, CultureInfo.InvariantCulture, out int pid)
            || !long.TryParse(lines[2], NumberStyles.Integer, CultureInfo.InvariantCulture, out long startedAt)
            || !int.TryParse(lines[3], NumberStyles.Integer, CultureInfo.InvariantCulture, out int port))
        {
            return null;
        }

        string status = lines.Length > 7 ? lines[7].Trim() : "";
        return new PostmasterPidFile(pid, lines[1].TrimEnd('\r'), DateTimeOffset.FromUnixTimeSeconds(startedAt), port, lines[4].Trim(), status);
    }

    /// <summary>
    /// Replaces the process ID in a stale pid file with an ID that no process can have. Otherwise, a reused process ID
    /// would prevent PostgreSQL from starting.
    /// </summary>
    /// <remarks>
    /// The other lines of the file are kept. PostgreSQL uses those lines to detect old backends that still hold the
    /// shared memory, and does not start while such backends exist. Without that check, two PostgreSQL servers could
    /// write the same data.
    /// </remarks>
    public static void ReplaceStalePid(string clusterFolder)
    {
        string path = Path.Combine(clusterFolder, Name);
        if (new FileInfo(path).LinkTarget is not null)
        {
            // Skip the pid file if it is a symbolic link. PostgreSQL never creates a link here, and writing through a
            // link as root could overwrite any file.
            return;
        }

        string text = File.ReadAllText(path);
        byte[] replaced = Encoding.UTF8.GetBytes(ImpossiblePid + text[text.IndexOf('\n', StringComparison.Ordinal)..]);

        // Overwrite the file in a single write, so that a crash cannot lose the other lines.
        using FileStream file = new(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        file.Write(replaced);
        file.SetLength(replaced.Length);
    }
}
