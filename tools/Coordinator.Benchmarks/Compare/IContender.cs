namespace Coordinator.Benchmarks.Compare;

/// <summary>Servers that run, and that rows are measured on.</summary>
internal interface IContender
{
    string Name { get; }

    /// <summary>Its processes as of now, by what they are called in the report.</summary>
    IReadOnlyList<ProcessGroup> FindProcesses();

    Task<Workload> PrepareAsync(Row row, CancellationToken cancellationToken);
}
