namespace Coordinator.Replica.State;

/// <summary>
/// The jobs that a session follows, and the jobs that it lost when its owner's permission was revoked. The session is
/// notified about both. Recent additions and losses can be found without a full scan.
/// </summary>
internal sealed class SessionJobs
{
    private readonly SortedDictionary<string, SessionJob> _byName = new(StringComparer.Ordinal);
    private readonly SortedSet<SessionJob> _bySince = new(Comparer<SessionJob>.Create((x, y) =>
        x.SinceIndex != y.SinceIndex ? x.SinceIndex.CompareTo(y.SinceIndex) : string.CompareOrdinal(x.Name, y.Name)));

    public int Count => _byName.Count;

    public IReadOnlyCollection<SessionJob> All => _byName.Values;

    public bool Contains(string name) => _byName.ContainsKey(name);

    /// <summary>Adds a job, replacing any entry with the same name.</summary>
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

    /// <summary>Returns the jobs that the session started to follow or lost after an index.</summary>
    public IEnumerable<SessionJob> Since(long index) => _bySince.Reverse().TakeWhile(job => job.SinceIndex > index);
}

/// <summary>A job that a session follows or has lost.</summary>
/// <param name="Job">The job, or <see langword="null"/> if the session lost it.</param>
/// <param name="SinceIndex">The index of the entry at which the session started to follow the job or lost it.</param>
internal sealed record SessionJob(string Name, Job? Job, long SinceIndex);
