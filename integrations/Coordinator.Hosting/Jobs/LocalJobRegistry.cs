using System.Collections.Concurrent;

namespace Coordinator.Hosting;

/// <summary>
/// The jobs that this process runs, by name. The collection is empty until the host starts. This class is thread-safe.
/// </summary>
internal sealed class LocalJobRegistry
{
    private readonly ConcurrentDictionary<string, JobState> _states = new(StringComparer.Ordinal);
    private readonly ConcurrentQueue<PartitionedJob> _partitioned = [];

    /// <summary>The jobs with a partition source. <see cref="All"/> contains a job for each partition.</summary>
    public IEnumerable<PartitionedJob> Partitioned => _partitioned;

    public IEnumerable<JobState> All => _states.Values.OrderBy(state => state.Name, StringComparer.Ordinal);

    public IEnumerable<(string Name, string? Problem)> FindProblems(DateTimeOffset now) =>
        Partitioned.Select(job => (job.Name, job.Problem)).Concat(All.Select(job => (job.Name, job.FindProblem(now))));

    public JobState Find(string name) => _states[name];

    public void Add(JobState state) => _states[state.Name] = state;

    public void Add(PartitionedJob job) => _partitioned.Enqueue(job);

    public void Remove(string name) => _states.TryRemove(name, out _);
}
