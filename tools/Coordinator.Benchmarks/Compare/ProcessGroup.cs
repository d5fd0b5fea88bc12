namespace Coordinator.Benchmarks.Compare;

/// <summary>Processes of one kind, such as "silos".</summary>
/// <param name="Trees">Each a server and its children.</param>
internal sealed record ProcessGroup(string Name, int[][] Trees)
{
    public TimeSpan ProcessorTime => ProcessTimes.Of(Trees.SelectMany(pids => pids));

    /// <summary>What a server's processes have in common, such as PostgreSQL's buffers, is counted once.</summary>
    public long Bytes => Trees.Sum(ProcessTimes.TreeBytes);
}
