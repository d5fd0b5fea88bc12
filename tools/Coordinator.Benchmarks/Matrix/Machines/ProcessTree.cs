using System.ComponentModel;
using System.Runtime.InteropServices;
using Coordinator.Peers;

namespace Coordinator.Benchmarks.Matrix.Machines;

/// <summary>Finds and signals the processes that a child process has started.</summary>
internal static class ProcessTree
{
    public const int Interrupt = 2, Kill = 9, Terminate = 15, Continue = 18, Stop = 19;

    private const int NoSuchProcess = 3;

    public static IEnumerable<int> ChildrenOf(int parent) => LinuxProcessInfoReader.ReadChildren()[parent];

    /// <summary>Signals a process, unless it has exited.</summary>
    public static void Signal(int pid, int signal)
    {
        if (SendSignal(pid, signal) != 0 && Marshal.GetLastPInvokeError() is not NoSuchProcess and int error)
            throw new Win32Exception(error);
    }

    [DllImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static extern int SendSignal(int pid, int signal);
}
