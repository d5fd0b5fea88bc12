namespace Coordinator.Tests.EndToEnd.Chaos;

/// <summary>A fault that is injected into one server, one database or the whole cluster.</summary>
internal enum ChaosFault
{
    SiloKilled,
    DatabaseKilled,
    CutOff,
    SendsNothing,
    HearsNothing,
    SiloPaused,
    DatabasePaused,

    /// <summary>Kills all servers and databases at once, like a power failure.</summary>
    EverythingKilled,

    /// <summary>Gracefully restarts the servers one at a time.</summary>
    AllRestarted,
}

/// <summary>Selects the faults of a run. Each kind gets a fixed share, and a seed determines the order.</summary>
internal static class ChaosFaults
{
    /// <summary>The share of each kind of fault, out of a total of 540.</summary>
    private static readonly (ChaosFault Fault, int Share)[] Shares =
    [
        (ChaosFault.SiloKilled, 300),
        (ChaosFault.DatabaseKilled, 60),
        (ChaosFault.CutOff, 20),
        (ChaosFault.SendsNothing, 20),
        (ChaosFault.HearsNothing, 20),
        (ChaosFault.SiloPaused, 70),
        (ChaosFault.DatabasePaused, 30),
        (ChaosFault.EverythingKilled, 10),
        (ChaosFault.AllRestarted, 10),
    ];

    /// <summary>The faults that require a controllable network between the servers.</summary>
    private static readonly ChaosFault[] OfLinks = [ChaosFault.CutOff, ChaosFault.SendsNothing, ChaosFault.HearsNothing];

    /// <summary>
    /// The faults that the default run injects only into the cluster host, whose servers restart in half the time.
    /// </summary>
    private static readonly ChaosFault[] OfClusterHost = [.. OfLinks, ChaosFault.EverythingKilled];

    /// <summary>Returns the faults of the default run, in which each kind occurs once in one of the hosts.</summary>
    public static ChaosFault[] Everyday(bool hasLinks, Random random)
    {
        ChaosFault[] faults = hasLinks ? [.. OfClusterHost] : [.. Shares.Select(kind => kind.Fault).Except(OfClusterHost)];
        random.Shuffle(faults);
        return faults;
    }

    /// <summary>Draws a shuffled list of faults.</summary>
    /// <param name="count">
    /// The approximate number of faults. Each kind occurs at least once, regardless of its share.
    /// </param>
    /// <param name="hasLinks">
    /// Whether the links between the servers go through a network that can be partitioned.
    /// </param>
    public static ChaosFault[] Draw(int count, bool hasLinks, Random random)
    {
        int shares = Shares.Sum(kind => kind.Share);
        ChaosFault[] faults =
            [.. Shares.Where(kind => hasLinks || !OfLinks.Contains(kind.Fault))
                .SelectMany(kind => Enumerable.Repeat(kind.Fault, Math.Max(1, count * kind.Share / shares)))];
        random.Shuffle(faults);
        return faults;
    }
}
