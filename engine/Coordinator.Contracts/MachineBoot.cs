using System.Runtime.InteropServices;
using System.Security;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Win32;

namespace Coordinator.Contracts;

/// <summary>Identifies the scope in which processes share a monotonic clock and file locks.</summary>
internal static class MachineBoot
{
    /// <summary>A hash of the identity of this machine's current boot, or 0 if the identity is unavailable.</summary>
    public static long Id { get; } = ReadIdentity() is { Length: > 0 } identity ? BitConverter.ToInt64(SHA256.HashData(identity)) : 0;

    private static byte[]? ReadIdentity()
    {
        try
        {
            if (OperatingSystem.IsMacOS())
            {
                byte[] uuid = new byte[64];
                nint length = uuid.Length;
                return ReadSystemValue("kern.bootsessionuuid", uuid, ref length, 0, 0) == 0 && uuid[0] != 0 ? uuid : null;
            }

            if (!OperatingSystem.IsWindows())
                return File.ReadAllBytes("/proc/sys/kernel/random/boot_id");

            // A missing boot counter is harmless, because a reboot ends all processes and restarts the clock from zero.
            using RegistryKey root = RegistryKey.OpenBaseKey(RegistryHive.LocalMachine, RegistryView.Registry64);
            using RegistryKey? machine = root.OpenSubKey(@"SOFTWARE\Microsoft\Cryptography");
            using RegistryKey? boot = root.OpenSubKey(@"SYSTEM\CurrentControlSet\Control\Session Manager\Memory Management\PrefetchParameters");
            return machine?.GetValue("MachineGuid") is string id ? Encoding.UTF8.GetBytes($"{id} {Environment.MachineName} {boot?.GetValue("BootId")}") : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SecurityException or DllNotFoundException or EntryPointNotFoundException)
        {
            return null;
        }
    }

    [DllImport("libc", EntryPoint = "sysctlbyname", BestFitMapping = false)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int ReadSystemValue(
        [MarshalAs(UnmanagedType.LPUTF8Str)] string name, [Out] byte[] value, ref nint length, nint newValue, nint newLength);
}
