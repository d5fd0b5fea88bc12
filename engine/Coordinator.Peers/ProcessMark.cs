using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using System.Security.Cryptography;
using System.Text;

namespace Coordinator.Grains;

/// <summary>
/// Names a process so that others can tell whether it has ended: where its id means anything, the id, and when it was started.
/// Invariant: only a process on the same machine, and in the same container, says that it has ended.
/// </summary>
internal static class ProcessMark
{
    private static readonly string Space = HashOf(OperatingSystem.IsLinux() ? LinuxProcess.Space : Machine());

    /// <summary>Of this process; empty: it can't be told from others of its id.</summary>
    public static string Own { get; } = Of(Environment.ProcessId);

    public static string Of(int process) => Space.Length > 0 && StartOf(process) is { } start ? $"{Space}.{process}.{start}" : "";

    /// <summary>Null: that can't be told from here.</summary>
    public static bool? HasEnded(string mark)
    {
        if (mark.Split('.') is not [var space, var id, var start] || space != Space || space.Length == 0
            || !int.TryParse(id, NumberStyles.None, CultureInfo.InvariantCulture, out int process))
        {
            return null;
        }
        if (!Exists(process))
            return true;
        // Linux may hide other users' processes: one that exists and can't be read still runs, for all that is known.
        if (OperatingSystem.IsLinux() && LinuxProcess.Stat(process) is null)
            return Exists(process) ? null : true;
        return StartOf(process) != start;
    }

    /// <summary>Null: it has ended.</summary>
    private static string? StartOf(int process)
    {
        if (OperatingSystem.IsLinux())
            return LinuxProcess.StartOf(process);
        try
        {
            using var found = Process.GetProcessById(process);
            return found.StartTime.ToUniversalTime().Ticks.ToString(CultureInfo.InvariantCulture);
        }
        catch (Exception e) when (e is ArgumentException or InvalidOperationException)
        {
            return null;
        }
    }

    private static bool Exists(int process)
    {
        try
        {
            using var found = Process.GetProcessById(process);
            return true;
        }
        catch (ArgumentException)
        {
            return false;
        }
    }

    /// <summary>Names alone may be the same: of its network cards, too.</summary>
    private static string Machine() => Environment.MachineName + " " + string.Join(' ', NetworkInterface.GetAllNetworkInterfaces()
        .Where(one => one.NetworkInterfaceType is NetworkInterfaceType.Ethernet or NetworkInterfaceType.Wireless80211)
        .Select(one => one.GetPhysicalAddress().ToString()).Order(StringComparer.Ordinal));

    private static string HashOf(string space) =>
        space.Length == 0 ? "" : Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(space)).AsSpan(0, 8));
}
