namespace Coordinator.Benchmarks.Compare;

/// <summary>A running system on which benchmark rows are measured.</summary>
internal interface IContender
{
    string Name { get; }

    /// <summary>Returns the system's current processes, grouped by their name in the report.</summary>
    IReadOnlyList<ProcessGroup> FindProcesses();

    Task<Workload> PrepareAsync(Row row, CancellationToken cancellationToken);
}
