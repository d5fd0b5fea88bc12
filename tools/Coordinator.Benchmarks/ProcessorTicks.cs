using System.Globalization;

namespace Coordinator.Benchmarks;

/// <summary>The time that all processors of a Linux machine have spent in each state, in clock ticks.</summary>
/// <param name="IoWait">The time without work while a thread waited for a disk. It is not part of Idle.</param>
/// <param name="Stolen">The time that a hypervisor withheld from this machine.</param>
internal readonly record struct ProcessorTicks(long Used, long Idle, long IoWait, long Stolen)
{
    public static ProcessorTicks Read()
    {
        // The columns are user, nice, system, idle, iowait, irq, softirq and steal.
        long[] ticks = [.. File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)[1..9]
            .Select(text => long.Parse(text, CultureInfo.InvariantCulture))];
        return new ProcessorTicks(ticks[0] + ticks[1] + ticks[2] + ticks[5] + ticks[6], ticks[3], ticks[4], ticks[7]);
    }

    /// <summary>Returns the fraction of the time since <paramref name="earlier"/> that was spent in a state.</summary>
    public double ShareSince(ProcessorTicks earlier, Func<ProcessorTicks, long> state) => (double)(state(this) - state(earlier)) / (Total - earlier.Total);

    private long Total => Used + Idle + IoWait + Stolen;
}
