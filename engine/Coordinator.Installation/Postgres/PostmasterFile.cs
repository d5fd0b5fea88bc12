using System.Globalization;
using System.Text;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// What postmaster.pid says: the server writes it line by line as it starts and removes it as its last act. It may be
/// left over from a process that is gone; <see cref="Postmaster"/> tells.
/// </summary>
internal sealed record PostmasterFile(
    int Pid, string DataFolder, DateTimeOffset StartedAt, int Port, string SocketFolder, string Status)
{
    public const string Name = "postmaster.pid";

    // No system gives out a process id this high.
    private const string NobodysPid = "99999999";

    public bool IsReady => Status == "ready";

    /// <summary>Null while there is none, or none that is complete down to the socket's folder.</summary>
    public static PostmasterFile? Read(string clusterFolder)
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
    /// Whether the file is there without a word in it. The server fills it in the moment after it has made it, so its
    /// maker was killed in between, or the power failed; no server starts while it is there.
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

    internal static PostmasterFile? Parse(string text)
    {
        // Pid, data folder, start time in Unix seconds, port, socket folder, address, shared memory, status.
        string[] lines = text.Split('\n');
        return lines.Length > 5
            && int.TryParse(lines[0], NumberStyles.Integer, CultureInfo.InvariantCulture, out int pid)
            && long.TryParse(lines[2], NumberStyles.Integer, CultureInfo.InvariantCulture, out long startedAt)
            && int.TryParse(lines[3], NumberStyles.Integer, CultureInfo.InvariantCulture, out int port)
            ? new PostmasterFile(
                pid, lines[1].TrimEnd('\r'), DateTimeOffset.FromUnixTimeSeconds(startedAt), port, lines[4].Trim(),
                lines.Length > 7 ? lines[7].Trim() : "")
            : null;
    }

    /// <summary>
    /// Puts an impossible process id into a left-over file whose pid now belongs to another program, so that a new
    /// server doesn't wait for that. The other lines stay: by them the server finds out whether backends of the old
    /// postmaster still hold the shared memory, and refuses to start; without them two servers could write the same
    /// data.
    /// </summary>
    public static void ReplaceStalePid(string clusterFolder)
    {
        string path = Path.Combine(clusterFolder, Name);
        if (new FileInfo(path).LinkTarget is not null)
        {
            return; // Not the server's doing; as root, a write would go to wherever the link leads.
        }

        string text = File.ReadAllText(path);
        byte[] replaced = Encoding.UTF8.GetBytes(NobodysPid + text[text.IndexOf('\n', StringComparison.Ordinal)..]);

        // Over the old text and in one piece: a crash in between must not lose the other lines.
        using FileStream file = new(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        file.Write(replaced);
        file.SetLength(replaced.Length);
    }
}
