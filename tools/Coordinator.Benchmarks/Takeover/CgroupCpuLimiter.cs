namespace Coordinator.Benchmarks.Takeover;

/// <summary>Limits the CPU time of a process with a temporary cgroup, as a container runtime does.</summary>
internal sealed class CgroupCpuLimiter : IDisposable
{
    private const string Root = "/sys/fs/cgroup/cpu";
    private const int PeriodUs = 100_000;
    private const int HighWeight = 65_536;

    private readonly string _parent;
    private readonly string _group;

    private CgroupCpuLimiter(string parent) => (_parent, _group) = (parent, Path.Combine(parent, $"coordinator-benchmark-{Guid.NewGuid():N}"));

    /// <exception cref="NotSupportedException">This process is not allowed to create a version 1 cgroup.</exception>
    public static CgroupCpuLimiter Apply(int pid, double cores)
    {
        // Create a child of this process's cgroup, so that the limits of that cgroup still apply.
        string? own = File.ReadLines("/proc/self/cgroup").Select(line => line.Split(':', 3))
            .FirstOrDefault(fields => fields[1].Split(',').Contains("cpu"))?[2];
        if (own is null || !File.Exists($"{Root}{own}/cpu.cfs_quota_us"))
            throw new NotSupportedException($"No CPU limit can be set, because {Root} has no version 1 cgroup for this process.");
        CgroupCpuLimiter limit = new(Root + own);
        try
        {
            Directory.CreateDirectory(limit._group);
            File.WriteAllText($"{limit._group}/cpu.cfs_period_us", $"{PeriodUs}");
            File.WriteAllText($"{limit._group}/cpu.cfs_quota_us", $"{(int)(PeriodUs * cores)}");
            // A container that requests its limit also gets that share of a busy machine.
            File.WriteAllText($"{limit._group}/cpu.shares", $"{HighWeight}");
            File.WriteAllText($"{limit._group}/cgroup.procs", $"{pid}");
            return limit;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            limit.Dispose();
            throw new NotSupportedException($"No CPU limit can be set: {e.Message}", e);
        }
    }

    /// <summary>Moves the process back and removes the cgroup.</summary>
    public void Dispose()
    {
        if (!Directory.Exists(_group))
            return;
        foreach (string pid in File.ReadAllLines($"{_group}/cgroup.procs"))
            File.WriteAllText($"{_parent}/cgroup.procs", pid);
        Directory.Delete(_group);
    }
}
