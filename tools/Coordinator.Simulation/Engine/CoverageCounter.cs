using Coordinator.Simulation.Faults;

namespace Coordinator.Simulation.Engine;

/// <summary>
/// Counts how often each coverage event (<see cref="CoverageEvent"/>) and each kind of fault has occurred.
/// </summary>
internal sealed class CoverageCounter
{
    public static readonly CoverageEvent[] All = Enum.GetValues<CoverageEvent>();
    public static readonly CoverageEvent[] OfReleases =
        [.. All.Where(one => one is >= CoverageEvent.RolloutPublishedDirectly and <= CoverageEvent.InstanceUsedTwoRollouts)];
    public static readonly CoverageEvent[] OfOrderedReleases =
        [CoverageEvent.ReleaseOrdered, CoverageEvent.OrderedReleaseLost, CoverageEvent.CommandAwaitedRelease];
    public static readonly CoverageEvent[] OfArchive = [CoverageEvent.ArchiveRead, CoverageEvent.ArchiveEvicted];
    public static readonly CoverageEvent[] OfZones =
        [.. All.Where(one => one is >= CoverageEvent.FailoverLostCommits and <= CoverageEvent.ExemptedForUnknownHost)];
    public static readonly CoverageEvent[] OfWork =
        [.. All.Where(one => one is >= CoverageEvent.LostLockKept and <= CoverageEvent.OverlapOwnHandover)];
    public static readonly FaultKind[] AllFaults = Enum.GetValues<FaultKind>();

    private readonly long[] _counts = new long[All.Length];
    private readonly long[] _faults = new long[AllFaults.Length];

    public long this[CoverageEvent happening] => _counts[(int)happening];

    public long this[FaultKind kind] => _faults[(int)kind];

    public void Count(CoverageEvent happening, long times = 1) => _counts[(int)happening] += times;

    public void Count(FaultKind kind) => _faults[(int)kind]++;

    public void Add(CoverageCounter other)
    {
        for (int i = 0; i < _counts.Length; i++)
            _counts[i] += other._counts[i];
        for (int i = 0; i < _faults.Length; i++)
            _faults[i] += other._faults[i];
    }

    /// <summary>Returns the coverage events that never occurred.</summary>
    /// <param name="ofReleases">
    /// <see langword="true"/> to check only the events of settings rollouts, or <see langword="false"/> to check all
    /// other events except those of ordered releases, the archive, zones and work.
    /// </param>
    public IEnumerable<CoverageEvent> Missing(bool ofReleases = false) =>
        (ofReleases ? OfReleases : All.Except(OfReleases).Except(OfOrderedReleases).Except(OfArchive).Except(OfZones).Except(OfWork))
            .Where(happening => this[happening] == 0);

    public IEnumerable<FaultKind> MissingFaults() => AllFaults.Where(kind => this[kind] == 0);
}
