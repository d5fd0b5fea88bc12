using System.Globalization;

namespace Coordinator.Peers;

/// <summary>Reads information about other processes from <c>/proc</c> on Linux.</summary>
internal static class LinuxProcessInfoReader
{
    private const int StateField = 0;
    private const int ParentField = 1;
    private const int StartField = 19;

    /// <summary>
    /// Identifies the scope in which process IDs are comparable, which is one boot of a machine and one PID namespace.
    /// Empty on other operating systems.
    /// </summary>
    public static string Space { get; } = ReadSpace();

    /// <summary>
    /// Returns the fields of <c>/proc/ID/stat</c> that follow the process name, which can itself contain spaces and
    /// parentheses. The first fields are the state, parent, process group, session, terminal and the terminal's
    /// foreground group. Returns <see langword="null"/> if the process has exited.
    /// </summary>
    public static string[]? Stat(int id)
    {
        try
        {
            string stat = File.ReadAllText($"/proc/{id}/stat");
            return stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns the process start time, which distinguishes processes that reuse an ID, or <see langword="null"/> if the
    /// process is dead or a zombie.
    /// </summary>
    public static string? StartOf(int id) =>
        Stat(id) is { Length: > StartField } fields && !HasEnded(fields) ? fields[StartField] : null;

    /// <summary>Lists all processes, including zombies.</summary>
    public static IEnumerable<(int Id, int Parent, string Started, bool HasEnded)> List()
    {
        foreach (string folder in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(folder), CultureInfo.InvariantCulture, out int id) && Stat(id) is { Length: > StartField } fields)
                yield return (id, int.Parse(fields[ParentField], CultureInfo.InvariantCulture), fields[StartField], HasEnded(fields));
        }
    }

    /// <summary>Returns the IDs of all processes, grouped by the ID of their parent.</summary>
    public static ILookup<int, int> ReadChildren() => List().ToLookup(process => process.Parent, process => process.Id);

    private static bool HasEnded(string[] fields) => fields[StateField] is "Z" or "X";

    private static string ReadSpace()
    {
        try
        {
            return $"{File.ReadAllText("/proc/sys/kernel/random/boot_id").Trim()} {new FileInfo("/proc/self/ns/pid").LinkTarget}";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }
}
