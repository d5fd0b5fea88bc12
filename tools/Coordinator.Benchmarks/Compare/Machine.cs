using System.Globalization;
using Coordinator.Benchmarks.Etcd;

namespace Coordinator.Benchmarks.Compare;

/// <summary>What the figures depend on besides the programs: what is installed, the disk, and who else is at work.</summary>
internal static class Machine
{
    /// <summary>Empty, or why the rows cannot be measured here.</summary>
    public static string Problem(IReadOnlyList<Row> rows) =>
        !OperatingSystem.IsLinux() ? "compare reads processor times from /proc, which only Linux has."
        : rows.Any(row => !row.Baseline) && !HasEtcd
            ? $"There is no {EtcdCluster.Program} on the PATH to compare with. On Debian and Ubuntu: apt-get install etcd-server. "
              + "Or choose rows that need none: --rows " + string.Join(',', Row.All.Where(row => row.Baseline).Select(row => row.Name).Distinct())
        : "";

    public static string Description
    {
        get
        {
            string folder = Path.GetTempPath();
            // The kernel's "df": the mount with the longest path above the folder.
            string[] mount = File.ReadLines("/proc/mounts").Select(line => line.Split(' '))
                .Where(fields => folder.StartsWith(fields[1].TrimEnd('/') + "/", StringComparison.Ordinal))
                .MaxBy(fields => fields[1].Length) ?? ["", "", "an unknown file system"];
            double load = double.Parse(File.ReadAllText("/proc/loadavg").Split(' ')[0], CultureInfo.InvariantCulture);
            string processor = File.ReadLines("/proc/cpuinfo").FirstOrDefault(line => line.StartsWith("model name", StringComparison.Ordinal)) is { } model
                ? $" ({model[(model.IndexOf(':', StringComparison.Ordinal) + 1)..].Trim()})"
                : "";
            string text = $"{Environment.ProcessorCount} processors{processor}, data in {folder} ({mount[2]}), load {load:F1}";
            if (mount[2] is "tmpfs")
                text += "\nThat is memory: fsync costs nothing there. Set TMPDIR to a folder on a disk.";
            if (load > 0.5)
                text += "\nThis machine is busy with other work: the figures say little.";
            return text;
        }
    }

    public static bool HasEtcd => (Environment.GetEnvironmentVariable("PATH") ?? "")
        .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
        .Any(folder => File.Exists(Path.Combine(folder, EtcdCluster.Program)));
}
