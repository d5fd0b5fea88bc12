using System.ComponentModel;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Coordinator.Peers;

/// <summary>
/// Kills process trees. <c>Process.Kill(true)</c> reads all processes and their threads once per descendant,
/// which takes seconds on a busy Linux machine. The remaining descendants keep running during that time.
/// </summary>
internal static class ProcessTreeExtensions
{
    private const int KillSignal = 9, StopSignal = 19;
    private const int NoSuchProcess = 3;

    /// <summary>Kills a process and its descendants. Does nothing if the process has exited.</summary>
    /// <exception cref="AggregateException">Some of the processes could not be killed.</exception>
    [SuppressMessage("ApiDesign", "RS0030", Justification = "Other systems have no /proc.")]
    public static void KillTree(this Process process)
    {
        if (!OperatingSystem.IsLinux())
        {
            process.Kill(entireProcessTree: true);
            return;
        }
        if (process.HasExited)
            return;

        List<int> tree = [process.Id];
        List<Win32Exception> failures = [];
        try
        {
            Suspend(tree);
        }
        finally
        {
            // Children die first, because the kernel resumes a suspended process group when it is orphaned.
            foreach (int id in Enumerable.Reverse(tree))
            {
                if (SendSignal(id, KillSignal) != 0 && Marshal.GetLastPInvokeError() is not NoSuchProcess and int error)
                    failures.Add(new Win32Exception(error));
            }
        }
        if (failures.Count > 0)
            throw new AggregateException($"Process {process.Id} or one of its descendants could not be killed.", failures);
    }

    /// <summary>Suspends the listed process and its descendants, and adds each descendant after its parent.</summary>
    private static void Suspend(List<int> tree)
    {
        HashSet<int> known = [.. tree];
        _ = SendSignal(tree[0], StopSignal);
        // A process can start another one until it is suspended.
        for (bool hasSuspended = true; hasSuspended;)
        {
            hasSuspended = false;
            ILookup<int, int> children = LinuxProcessInfoReader.ReadChildren();
            for (int index = 0; index < tree.Count; index++)
            {
                foreach (int child in children[tree[index]].Where(known.Add))
                {
                    tree.Add(child);
                    hasSuspended |= SendSignal(child, StopSignal) == 0;
                }
            }
        }
    }

    [DllImport("libc", EntryPoint = "kill", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int SendSignal(int process, int signal);
}
