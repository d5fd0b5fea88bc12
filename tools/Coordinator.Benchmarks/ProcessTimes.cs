using System.Diagnostics;
using System.Globalization;
using Coordinator.Grains;

namespace Coordinator.Benchmarks;

/// <summary>What Linux says of other processes.</summary>
internal static class ProcessTimes
{
    private const int TicksPerSecond = 100;

    /// <summary>A process and its children, as of now.</summary>
    public static int[] Tree(int root) =>
    [
        root,
        .. Directory.EnumerateDirectories("/proc").Select(Path.GetFileName)
            .Where(name => int.TryParse(name, CultureInfo.InvariantCulture, out _))
            .Select(name => int.Parse(name!, CultureInfo.InvariantCulture))
            .Where(pid => LinuxProcess.Stat(pid) is { } fields && int.Parse(fields[1], CultureInfo.InvariantCulture) == root),
    ];

    /// <summary>Processor time of those that live, and of their children that have ended; user and system.</summary>
    public static TimeSpan Of(IEnumerable<int> pids) => TimeSpan.FromSeconds(
        pids.Sum(pid => LinuxProcess.Stat(pid) is { } fields
            ? fields[11..15].Sum(ticks => double.Parse(ticks, CultureInfo.InvariantCulture))
            : 0) / TicksPerSecond);

    /// <summary>How often each thread that lives was given a processor, by its folder.</summary>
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
                continue; // It has ended, or one of its threads: those that are missing now are not counted.
            }
        }
        return switches;
    }

    public static long ResidentBytes(int pid)
    {
        using var process = Process.GetProcessById(pid);
        return process.WorkingSet64;
    }

    /// <summary>A server and its children: what each has for itself, and once the most that one of them shares.</summary>
    public static long TreeBytes(int[] pids)
    {
        (long Own, long Shared)[] each = [.. pids.Select(Memory)];
        return each.Sum(one => one.Own) + each.Max(one => one.Shared);
    }

    private static (long Own, long Shared) Memory(int pid)
    {
        try
        {
            // VmSize RSS shared … in pages; shared: of files and of shared memory.
            string[] pages = File.ReadAllText($"/proc/{pid}/statm").Split(' ');
            long resident = long.Parse(pages[1], CultureInfo.InvariantCulture), shared = long.Parse(pages[2], CultureInfo.InvariantCulture);
            return ((resident - shared) * Environment.SystemPageSize, shared * Environment.SystemPageSize);
        }
        catch (IOException)
        {
            return default; // It has ended.
        }
    }
}
