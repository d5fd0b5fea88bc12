namespace Coordinator.Benchmarks.Compare;

/// <summary>A set of processes of one type, such as "silos".</summary>
/// <param name="Trees">The process IDs of each server and its child processes.</param>
internal sealed record MeasuredProcessSet(string Name, int[][] Trees)
{
    /// <summary>Creates a group of processes that have no child processes.</summary>
    public static MeasuredProcessSet Of(string name, IEnumerable<int> pids) => new(name, [.. pids.Select(pid => (int[])[pid])]);

    public TimeSpan ProcessorTime => ProcessUsageReader.Of(Trees.SelectMany(pids => pids));

    /// <summary>
    /// The memory use in bytes. Memory that a server's processes share, such as the PostgreSQL buffers, is counted
    /// once.
    /// </summary>
    public long Bytes => Trees.Sum(ProcessUsageReader.TreeBytes);
}
