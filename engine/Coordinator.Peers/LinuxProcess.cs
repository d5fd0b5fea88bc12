namespace Coordinator.Grains;

/// <summary>What Linux says of other processes.</summary>
internal static class LinuxProcess
{
    private const int StateField = 0;
    private const int StartField = 19;

    /// <summary>
    /// Within what a process id means the same as here: one boot of a machine, and there one container. Empty on other systems.
    /// </summary>
    public static string Space { get; } = ReadSpace();

    /// <summary>
    /// Of /proc/ID/stat the fields that follow the name, which may hold blanks and brackets: state, parent, group, session, terminal,
    /// the terminal's foreground group … Null: it has ended.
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

    /// <summary>The kernel's start time, by which two owners of one id differ; null when it is dead or a zombie.</summary>
    public static string? StartOf(int id) =>
        Stat(id) is { Length: > StartField } fields && fields[StateField] is not ("Z" or "X") ? fields[StartField] : null;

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
