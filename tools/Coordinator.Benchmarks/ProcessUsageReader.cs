using System.Diagnostics;
using System.Globalization;
using Coordinator.Peers;

namespace Coordinator.Benchmarks;

/// <summary>Reads the CPU and memory use of other processes from <c>/proc</c> on Linux.</summary>
internal static class ProcessUsageReader
{
    private const int TicksPerSecond = 100;

    /// <summary>Returns the IDs of a process and its current children.</summary>
    public static int[] Tree(int root) => [root, .. LinuxProcessInfoReader.ReadChildren()[root]];

    /// <summary>Returns the user and system CPU time of the live processes and their exited children.</summary>
    public static TimeSpan Of(IEnumerable<int> pids) => TimeSpan.FromSeconds(
        pids.Sum(pid => LinuxProcessInfoReader.Stat(pid) is { } fields
            ? fields[11..15].Sum(ticks => double.Parse(ticks, CultureInfo.InvariantCulture))
            : 0) / TicksPerSecond);

    /// <summary>Returns the CPU time of each process by its ID, excluding children and kernel threads.</summary>
    public static Dictionary<int, TimeSpan> OfAll()
    {
        const long KernelThread = 0x200000;
        Dictionary<int, TimeSpan> times = [];
        foreach (string folder in Directory.EnumerateDirectories("/proc"))
        {
            if (!int.TryParse(Path.GetFileName(folder), CultureInfo.InvariantCulture, out int pid) || LinuxProcessInfoReader.Stat(pid) is not { } fields)
                continue;
            if ((long.Parse(fields[6], CultureInfo.InvariantCulture) & KernelThread) == 0)
                times[pid] = TimeSpan.FromSeconds(fields[11..13].Sum(ticks => double.Parse(ticks, CultureInfo.InvariantCulture)) / TicksPerSecond);
        }

        return times;
    }

    /// <summary>Makes later child processes keep the thread that <see cref="OfTieredCompiler"/> reads.</summary>
    public static void KeepTieredCompilerThreads() =>
        Environment.SetEnvironmentVariable("DOTNET_TC_BackgroundWorkerTimeoutMs", $"{(int)TimeSpan.FromHours(1).TotalMilliseconds:X}");

    /// <summary>Returns the CPU time of the live thread in which the JIT compiler optimizes methods.</summary>
    public static TimeSpan OfTieredCompiler(int pid)
    {
        foreach (string thread in Directory.EnumerateDirectories($"/proc/{pid}/task"))
        {
            try
            {
                if (File.ReadAllText($"{thread}/comm").StartsWith(".NET Tiered", StringComparison.Ordinal))
                    return TimeSpan.FromMicroseconds(long.Parse(File.ReadAllText($"{thread}/schedstat").Split(' ')[0], CultureInfo.InvariantCulture) / 1000);
            }
            catch (IOException)
            {
                continue; // The thread has exited.
            }
        }
        return TimeSpan.Zero;
    }

    /// <summary>Returns how often each live thread has been scheduled, keyed by its <c>/proc</c> folder.</summary>
    public static Dictionary<string, long> Switches(IEnumerable<int> pids)
    {
        Dictionary<string, long> switches = [];
        foreach (int pid in pids)
        {
            try
            {
                foreach (string thread in Directory.EnumerateDirectories($"/proc/{pid}/task"))
                    switches[thread] = long.Parse(File.ReadAllText($"{thread}/schedstat").Split(' ')[2], CultureInfo.InvariantCulture);
            }
            catch (IOException)
            {
                continue; // The process or one of its threads has exited. The remaining threads are not counted.
            }
        }
        return switches;
    }

    public static long ResidentBytes(int pid)
    {
        using var process = Process.GetProcessById(pid);
        return process.WorkingSet64;
    }

    /// <summary>Returns the resident memory of a process without mapped files and shared memory.</summary>
    public static long PrivateBytes(int pid) => Memory(pid).Own;

    /// <summary>
    /// Returns the memory use in bytes of a server process and its children. It is the sum of their private memory plus
    /// the largest amount of shared memory that any of them uses.
    /// </summary>
    public static long TreeBytes(int[] pids)
    {
        (long Own, long Shared)[] each = [.. pids.Select(Memory)];
        return each.Sum(one => one.Own) + each.Max(one => one.Shared);
    }

    private static (long Own, long Shared) Memory(int pid)
    {
        try
        {
            // The fields are the total, resident and shared size in pages. Shared pages include mapped files and shared
            // memory.
            string[] pages = File.ReadAllText($"/proc/{pid}/statm").Split(' ');
            long resident = long.Parse(pages[1], CultureInfo.InvariantCulture), shared = long.Parse(pages[2], CultureInfo.InvariantCulture);
            return ((resident - shared) * Environment.SystemPageSize, shared * Environment.SystemPageSize);
        }
        catch (IOException)
        {
            return default; // The process has exited.
        }
    }
}
