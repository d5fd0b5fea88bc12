using System.Globalization;

namespace Coordinator.Tests.EndToEnd.Chaos;

/// <summary>Pauses and resumes a process and its direct children, such as a postmaster and its backends.</summary>
internal static class ProcessTree
{
    /// <summary>Pauses a process and its children.</summary>
    /// <returns>
    /// The IDs of all paused processes. The caller must keep these IDs to resume the processes, because some children
    /// may have lost their parent by then.
    /// </returns>
    public static int[] Stop(int pid)
    {
        int[] all = [.. ChildrenOf(pid), pid];
        Send(all, UnixSignal.Stop);
        return all;
    }

    public static void Continue(int[] stopped) => Send(stopped, UnixSignal.Continue);

    private static void Send(int[] pids, UnixSignal signal)
    {
        // Some processes may have exited since they were listed.
        foreach (int pid in pids.Where(pid => Directory.Exists($"/proc/{pid}")))
            UnixSignals.Send(pid, signal);
    }

    private static List<int> ChildrenOf(int pid)
    {
        List<int> children = [];
        foreach (string folder in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(folder), CultureInfo.InvariantCulture, out int id) && ParentOf(folder) == pid)
                children.Add(id);
        }
        return children;
    }

    // In /proc/PID/stat, the state and the parent id follow the process name. The name is in parentheses and can
    // contain any character, so search for the last parenthesis.
    private static int? ParentOf(string folder)
    {
        try
        {
            string stat = File.ReadAllText(Path.Combine(folder, "stat"));
            return int.Parse(stat[(stat.LastIndexOf(')') + 1)..].Split(' ')[2], CultureInfo.InvariantCulture);
        }
        catch (IOException)
        {
            return null;
        }
    }
}
