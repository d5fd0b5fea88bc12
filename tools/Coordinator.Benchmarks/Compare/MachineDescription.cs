using Coordinator.Benchmarks.Etcd;
using Coordinator.Benchmarks.Rivals;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Describes the environment that affects the results, such as the installed software, the disk and the background
/// load.
/// </summary>
internal static class MachineDescription
{
    /// <summary>
    /// Returns the reason why the benchmarks cannot run on this machine, or an empty string if they can.
    /// </summary>
    public static string Problem(CompareOptions options) =>
        !OperatingSystem.IsLinux() ? "compare requires Linux, because it reads CPU times from /proc."
        : options.Rows.Any(row => !row.Baseline) && options.Etcd is null && !HasEtcd
            ? $"{EtcdCluster.Program} was not found on the PATH. On Debian and Ubuntu, install it with apt-get install etcd-server. "
                + $"Or select only rows that do not need it: --rows " + string.Join(
                    ',', BenchmarkCase.All.Where(row => row.Baseline).Select(row => row.Name).Distinct())
        : string.Join('\n', options.Rivals.Select(ComparedSystem.Problem).Where(problem => problem.Length > 0));

    public static string Description
    {
        get
        {
            string folder = Path.GetTempPath();
            // Like df, select the mount with the longest path that contains the folder.
            string[] mount = File.ReadLines("/proc/mounts").Select(line => line.Split(' '))
                .Where(fields => folder.StartsWith(fields[1].TrimEnd('/') + "/", StringComparison.Ordinal))
                .MaxBy(fields => fields[1].Length) ?? ["", "", "an unknown file system"];
            double busy = MeasureBusyProcessors();
            string processor = File.ReadLines("/proc/cpuinfo").FirstOrDefault(line => line.StartsWith("model name", StringComparison.Ordinal)) is { } model
                ? $" ({model[(model.IndexOf(':', StringComparison.Ordinal) + 1)..].Trim()})"
                : "";
            string text = $"{Environment.ProcessorCount} processors{processor}, data in {folder} ({mount[2]}), {busy:F2} processors busy";
            if (mount[2] is "tmpfs")
                text += "\nThe data folder is in memory, where fsync costs nothing. Set TMPDIR to a folder on a disk.";
            if (busy > 0.25)
                text += "\nThis machine is busy with other work, so the results are unreliable.";
            return text;
        }
    }

    public static bool HasEtcd => Has(EtcdCluster.Program);

    /// <summary>Returns whether the program is on the <c>PATH</c>.</summary>
    public static bool Has(string program) => (Environment.GetEnvironmentVariable("PATH") ?? "")
        .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
        .Any(folder => File.Exists(Path.Combine(folder, program)));

    /// <summary>
    /// Returns the average number of processors that were not idle during one second. The load average is unsuitable,
    /// because it includes the previous benchmark and blocked threads, and excludes time that a hypervisor withheld.
    /// </summary>
    private static double MeasureBusyProcessors()
    {
        ProcessorTicks before = ProcessorTicks.Read();
        Thread.Sleep(TimeSpan.FromSeconds(1));
        return Environment.ProcessorCount * (1 - ProcessorTicks.Read().ShareSince(before, ticks => ticks.Idle));
    }
}
