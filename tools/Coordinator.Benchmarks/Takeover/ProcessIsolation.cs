using System.ComponentModel;
using System.Diagnostics;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>
/// Runs a program with its own process IDs and shared memory, as on another machine. An instance then has no proof that
/// another instance has exited.
/// </summary>
internal static class ProcessIsolation
{
    public static readonly string[] Launcher =
        ["unshare", "-Urpf", "--kill-child", "--mount-proc", "sh", "-c", "mount -t tmpfs tmpfs /dev/shm && exec \"$@\"", "sh"];

    /// <exception cref="NotSupportedException">Programs cannot be isolated on this machine.</exception>
    public static async Task CheckAsync(CancellationToken stopped)
    {
        try
        {
            using Process trial = Process.Start(new ProcessStartInfo(Launcher[0], [.. Launcher[1..], "true"]) { RedirectStandardError = true })!;
            string error = await trial.StandardError.ReadToEndAsync(stopped);
            await trial.WaitForExitAsync(stopped);
            if (trial.ExitCode != 0)
                throw new NotSupportedException($"The namespaces cannot be created: {error.Trim()}");
        }
        catch (Win32Exception e)
        {
            throw new NotSupportedException($"unshare cannot be started: {e.Message}", e);
        }
    }
}
