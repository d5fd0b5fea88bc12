namespace Coordinator.Benchmarks.Compare;

/// <summary>A running system that the benchmarks measure, such as Coordinator, etcd or PostgreSQL.</summary>
internal interface IBenchmarkTarget
{
    string Name { get; }

    /// <summary>Returns the system's current processes, grouped by their name in the report.</summary>
    IReadOnlyList<MeasuredProcessSet> FindProcesses();

    Task<Workload> PrepareAsync(BenchmarkCase row, CancellationToken cancellationToken);
}
