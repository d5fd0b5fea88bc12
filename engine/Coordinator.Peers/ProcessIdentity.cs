using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using System.Security.Cryptography;
using System.Text;

namespace Coordinator.Peers;

/// <summary>
/// Creates a string, called a mark, that identifies a process. Other processes use the mark to detect whether the
/// marked process has exited. A mark has three parts: a hash of the machine or container identity, the process ID and
/// the process start time.
/// </summary>
/// <remarks>
/// Invariant: only a process on the same machine and in the same container reports that the marked process has exited.
/// </remarks>
internal static class ProcessIdentity
{
    private static readonly string Space = HashOf(OperatingSystem.IsLinux() ? LinuxProcessInfoReader.Space : Machine());

    /// <summary>
    /// The string that identifies this process, or an empty string if the process cannot be identified uniquely.
    /// </summary>
    public static string Own { get; } = Of(Environment.ProcessId);

    /// <summary>Identifies this machine. All containers on a Linux machine have the same value, its boot ID.</summary>
    public static ulong MachineId { get; } =
        BitConverter.ToUInt64(
            SHA256.HashData(Encoding.UTF8.GetBytes(LinuxProcessInfoReader.Space.Split(' ') is [var boot, _] ? boot : Environment.MachineName + Space)));

    public static string Of(int process) => Space.Length > 0 && StartOf(process) is { } start ? $"{Space}.{process}.{start}" : "";

    /// <summary>
    /// Returns whether the marked process has exited, or <see langword="null"/> if this process cannot determine that.
    /// </summary>
    public static bool? HasEnded(string mark)
    {
        if (mark.Split('.') is not [var space, var id, var start] || space != Space || space.Length == 0
            || !int.TryParse(id, NumberStyles.None, CultureInfo.InvariantCulture, out int process))
        {
            return null;
        }
        if (!Exists(process))
            return true;
        // Linux can hide the processes of other users. A process that exists but cannot be read may still be running.
        if (OperatingSystem.IsLinux() && LinuxProcessInfoReader.Stat(process) is null)
            return Exists(process) ? null : true;
        try
        {
            return StartOf(process) != start;
        }
        catch (Win32Exception)
        {
            // Windows and macOS deny access to the start time of another user's process.
            return null;
        }
    }

    /// <summary>Returns the start time of the process, or <see langword="null"/> if it has exited.</summary>
    private static string? StartOf(int process)
    {
        if (OperatingSystem.IsLinux())
            return LinuxProcessInfoReader.StartOf(process);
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

    /// <summary>Identifies this machine by its name and MAC addresses, because names alone are not unique.</summary>
    private static string Machine()
    {
        try
        {
            return Environment.MachineName + " " + string.Join(' ', NetworkInterface.GetAllNetworkInterfaces()
                .Where(one => one.NetworkInterfaceType is NetworkInterfaceType.Ethernet or NetworkInterfaceType.Wireless80211)
                .Select(one => one.GetPhysicalAddress().ToString()).Order(StringComparer.Ordinal));
        }
        catch (NetworkInformationException)
        {
            // Some sandboxes hide the network interfaces. Without a mark, a timeout detects the exit.
            return "";
        }
    }

    private static string HashOf(string space) =>
        space.Length == 0 ? "" : Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(space)).AsSpan(0, 8));
}
