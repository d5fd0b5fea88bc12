namespace Coordinator.Client.Releases;

/// <summary>
/// Decides which rollouts an application instance applies on top of its settings. Invariants: a rollout is applied only
/// if it is active for one of the instance's labels. The rollout must have started at or before the revision of the
/// settings. A rollout is applied completely or not at all. This class performs no I/O, so it can also run in the
/// simulator. This class is not thread-safe.
/// </summary>
internal sealed class TakenReleases(KnownReleases known)
{
    private readonly Dictionary<string, TakenRelease> _taken = new(StringComparer.Ordinal);

    /// <summary>All tracked rollouts, including those that the instance rejected.</summary>
    public IEnumerable<TakenRelease> All => _taken.Values;

    /// <summary>Adopts the rollouts that are active when the instance starts.</summary>
    public void Start()
    {
        foreach (LiveRelease live in known.LiveAt(long.MaxValue))
            _taken.TryAdd(live.Id, new TakenRelease(live) { IsFromStart = true });
    }

    /// <summary>Returns the rollouts that the instance has not yet adopted or rejected.</summary>
    public IReadOnlyList<LiveRelease> Coming() => [.. known.LiveAt(long.MaxValue).Where(live => !_taken.ContainsKey(live.Id))];

    public void Add(TakenRelease taken) => _taken[taken.Live.Id] = taken;

    /// <summary>Returns whether the rollout has neither ended nor been rejected.</summary>
    public bool Has(TakenRelease taken) => taken.Problem is null && _taken.GetValueOrDefault(taken.Live.Id) == taken;

    /// <summary>Removes the rollouts that are no longer active.</summary>
    /// <param name="revision">The revision of the settings.</param>
    /// <returns>Whether the application was using a removed rollout.</returns>
    public bool RemoveEnded(long revision)
    {
        IReadOnlyList<LiveRelease> live = known.LiveAt(revision);
        bool isChanged = false;
        foreach (TakenRelease gone in _taken.Values.Where(taken => live.All(one => one.Id != taken.Live.Id)).ToList())
        {
            _taken.Remove(gone.Live.Id);
            isChanged |= gone.Problem is null;
        }
        return isChanged;
    }

    /// <summary>Returns the changes that override the application's settings.</summary>
    /// <param name="revision">The revision of the settings.</param>
    /// <param name="without">The ID of a rollout to exclude, or <see langword="null"/> to include all rollouts.</param>
    public IReadOnlyList<StoredChange> ChangesAt(long revision, string? without = null) => known.IsBehind(revision)
        ? []
        : [.. known.LiveAt(revision).Where(live => IsTaken(live, revision) && live.Id != without).SelectMany(live => live.Release.Changes)];

    private bool IsTaken(LiveRelease live, long revision) =>
        _taken.TryGetValue(live.Id, out TakenRelease? taken) && taken.Problem is null && taken.Live.Revision <= revision;
}
