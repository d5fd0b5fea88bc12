using System.Runtime.InteropServices;

namespace Coordinator.Tests.EndToEnd;

internal enum UnixSignal
{
    Hangup = 1,
    Interrupt = 2,
    Kill = 9,
    Terminate = 15,
    Continue = 18,
    Stop = 19,
}

/// <summary>Wraps kill(2). The signal numbers are those of Linux.</summary>
internal static class UnixSignals
{
    /// <summary>Sends a signal.</summary>
    /// <param name="pid">The process id. A negative value addresses the process group with that id.</param>
    public static void Send(int pid, UnixSignal signal)
    {
        if (Kill(pid, (int)signal) != 0)
        {
            throw new InvalidOperationException($"Failed to send {signal} to process {pid}.");
        }
    }

    /// <summary>
    /// Stops this process until it receives SIGCONT. After <see cref="Send"/>, the calling thread could still run for a
    /// while, because another thread might receive the signal.
    /// </summary>
    public static void StopHere()
    {
        if (Raise((int)UnixSignal.Stop) != 0)
        {
            throw new InvalidOperationException("Failed to stop this process.");
        }
    }

    [DllImport("libc", EntryPoint = "raise")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Raise(int signal);

    [DllImport("libc", EntryPoint = "kill")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Kill(int pid, int signal);
}
