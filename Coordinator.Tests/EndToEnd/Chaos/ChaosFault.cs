namespace Coordinator.Tests.EndToEnd.Chaos;

/// <summary>A fault that is injected into one server, one database or the whole cluster.</summary>
internal enum ChaosFault
{
    SiloKilled,
    DatabaseKilled,
    CutOff,
    SendsNothing,
    IsUnreachable,
    SiloPaused,
    DatabasePaused,

    /// <summary>Kills all servers and databases at once, like a power failure.</summary>
    EverythingKilled,

    /// <summary>Gracefully restarts the servers one at a time.</summary>
    AllRestarted,
}

/// <summary>
/// Selects the faults that a chaos test injects. Each kind of fault has a fixed share of the total, and a random seed
/// determines the order.
/// </summary>
internal static class ChaosFaults
{
    /// <summary>The share of each kind of fault, out of a total of 540.</summary>
    private static readonly (ChaosFault Fault, int Share)[] Shares =
    [
        (ChaosFault.SiloKilled, 300),
        (ChaosFault.DatabaseKilled, 60),
        (ChaosFault.CutOff, 20),
        (ChaosFault.SendsNothing, 20),
        (ChaosFault.IsUnreachable, 20),
        (ChaosFault.SiloPaused, 70),
        (ChaosFault.DatabasePaused, 30),
        (ChaosFault.EverythingKilled, 10),
        (ChaosFault.AllRestarted, 10),
    ];

    /// <summary>The faults that require a controllable network between the servers.</summary>
    private static readonly ChaosFault[] OfLinks = [ChaosFault.CutOff, ChaosFault.SendsNothing, ChaosFault.IsUnreachable];

    /// <summary>
    /// The faults that the default test run injects only into servers that use the cluster host instead of the Orleans
    /// host. Cluster host servers restart twice as fast.
    /// </summary>
    private static readonly ChaosFault[] OfClusterHost = [.. OfLinks, ChaosFault.EverythingKilled];

    /// <summary>
    /// Returns the faults for the default test run. Each kind of fault occurs once, either in the cluster host or in
    /// the Orleans host.
    /// </summary>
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
