using System.Runtime.InteropServices;
using Coordinator.Client.Machine;

namespace Coordinator.Client.Connection;

/// <summary>
/// Reads the monotonic clock and the wall clock. On Linux, the monotonic clock is <c>CLOCK_BOOTTIME</c>, which
/// continues while the machine sleeps. On other systems, a sleep is visible only on the wall clock (rule 13).
/// </summary>
/// <param name="platform">The test platform, or <see langword="null"/> for the real machine.</param>
internal sealed class ClientClock(TimeProvider time, IClientPlatform? platform = null)
{
    private const int BootTime = 7;
    private readonly bool _hasBootTime = time == TimeProvider.System && OperatingSystem.IsLinux()
        && Environment.Is64BitProcess && TryReadBootTime(out _);

    public TimeProvider Time => time;

    /// <summary>The test platform, which waits for all counted work before it advances the time.</summary>
    public IClientPlatform? Platform => platform;

    /// <summary>Whether this is the system clock, so that operating system waits agree with it.</summary>
    public bool IsSystem => time == TimeProvider.System;

    public ClientInstant Now()
    {
        // Read the wall clock first, so that a pause between the two readings appears on the trusted monotonic clock.
        TimeSpan wall = time.GetUtcNow() - DateTimeOffset.UnixEpoch;
        if (!_hasBootTime || !TryReadBootTime(out TimeSpan monotonic))
            monotonic = time.GetElapsedTime(0, time.GetTimestamp());
        return new ClientInstant(monotonic, wall);
    }

    private static bool TryReadBootTime(out TimeSpan value)
    {
        value = default;
        try
        {
            if (ClockGetTime(BootTime, out TimeSpec spec) != 0)
                return false;
            value = new TimeSpan(spec.Seconds * TimeSpan.TicksPerSecond + spec.Nanoseconds / TimeSpan.NanosecondsPerTick);
            return true;
        }
        catch (Exception e) when (e is DllNotFoundException or EntryPointNotFoundException)
        {
            return false;
        }
    }

    [DllImport("libc", EntryPoint = "clock_gettime")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int ClockGetTime(int clock, out TimeSpec value);

    [StructLayout(LayoutKind.Sequential)]
    private struct TimeSpec
    {
        public long Seconds;
        public long Nanoseconds;
    }
}
