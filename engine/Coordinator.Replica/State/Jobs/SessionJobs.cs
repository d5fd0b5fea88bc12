namespace Coordinator.Replica.State;

/// <summary>
/// The jobs that a session follows, and those that it followed until its owner lost the right to run them: it is told of both. What was new to it
/// last is found without a look at the others.
/// </summary>
internal sealed class SessionJobs
{
    private readonly SortedDictionary<string, SessionJob> _byName = new(StringComparer.Ordinal);
    private readonly SortedSet<SessionJob> _bySince = new(Comparer<SessionJob>.Create((x, y) =>
        x.SinceIndex != y.SinceIndex ? x.SinceIndex.CompareTo(y.SinceIndex) : string.CompareOrdinal(x.Name, y.Name)));

    public int Count => _byName.Count;

    public IReadOnlyCollection<SessionJob> All => _byName.Values;

    public bool Contains(string name) => _byName.ContainsKey(name);

    /// <summary>In the place of what there was of that name.</summary>
    public void Set(SessionJob job)
    {
        Remove(job.Name);
        _byName.Add(job.Name, job);
        _bySince.Add(job);
    }

    public void Remove(string name)
    {
        if (_byName.Remove(name, out SessionJob? before))
            _bySince.Remove(before);
    }

    /// <summary>What has begun, or was lost, after the entry.</summary>
    public IEnumerable<SessionJob> Since(long index) => _bySince.Reverse().TakeWhile(job => job.SinceIndex > index);
}

/// <param name="Job">Null: it is lost.</param>
/// <param name="SinceIndex">Of the entry by which it is so.</param>
internal sealed record SessionJob(string Name, Job? Job, long SinceIndex);
