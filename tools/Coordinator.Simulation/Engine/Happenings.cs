using Coordinator.Simulation.Faults;

namespace Coordinator.Simulation.Engine;

/// <summary>
/// Counts how often each coverage event (<see cref="Happening"/>) and each kind of fault has occurred.
/// </summary>
internal sealed class Happenings
{
    public static readonly Happening[] All = Enum.GetValues<Happening>();
    public static readonly Happening[] OfReleases =
        [.. All.Where(one => one is >= Happening.RolloutPublishedDirectly and <= Happening.InstanceUsedTwoRollouts)];
    public static readonly Happening[] OfOrderedReleases = [Happening.ReleaseOrdered, Happening.OrderedReleaseLost, Happening.CommandAwaitedRelease];
    public static readonly Happening[] OfArchive = [Happening.ArchiveRead, Happening.ArchiveEvicted];
    public static readonly FaultKind[] AllFaults = Enum.GetValues<FaultKind>();

    private readonly long[] _counts = new long[All.Length];
    private readonly long[] _faults = new long[AllFaults.Length];

    public long this[Happening happening] => _counts[(int)happening];

    public long this[FaultKind kind] => _faults[(int)kind];

    public void Count(Happening happening, long times = 1) => _counts[(int)happening] += times;

    public void Count(FaultKind kind) => _faults[(int)kind]++;

    public void Add(Happenings other)
    {
        for (int i = 0; i < _counts.Length; i++)
            _counts[i] += other._counts[i];
        for (int i = 0; i < _faults.Length; i++)
            _faults[i] += other._faults[i];
    }

    /// <summary>Returns the coverage events that never occurred.</summary>
    /// <param name="ofReleases">
    /// <see langword="true"/> to check only the events of settings rollouts, or <see langword="false"/> to check all
    /// other events except those of ordered releases and of the archive.
    /// </param>
    public IEnumerable<Happening> Missing(bool ofReleases = false) =>
        (ofReleases ? OfReleases : All.Except(OfReleases).Except(OfOrderedReleases).Except(OfArchive)).Where(happening => this[happening] == 0);

    public IEnumerable<FaultKind> MissingFaults() => AllFaults.Where(kind => this[kind] == 0);
}
