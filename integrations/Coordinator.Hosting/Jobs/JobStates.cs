using System.Collections.Concurrent;

namespace Coordinator.Hosting;

/// <summary>
/// The jobs that this process runs, by name. The collection is empty until the host starts. This class is thread-safe.
/// </summary>
internal sealed class JobStates
{
    private readonly ConcurrentDictionary<string, JobState> _states = new(StringComparer.Ordinal);

    public IEnumerable<JobState> All => _states.Values.OrderBy(state => state.Name, StringComparer.Ordinal);

    public JobState Find(string name) => _states[name];

    public void Add(JobState state) => _states[state.Name] = state;
}
