namespace Coordinator.Benchmarks.Takeover;

/// <summary>
/// One routine event among instances in small containers. The old instances start first, so one of them is the primary.
/// They then stop or lose their machine, while as many new instances do background work.
/// </summary>
/// <param name="Cores">The CPU limit of each instance.</param>
/// <param name="DrainSeconds">For each old instance, the time that its shutdown takes.</param>
internal sealed record ContainerScenario(string Name, string Description, double Cores, params double[] DrainSeconds)
{
    public static IReadOnlyList<ContainerScenario> All { get; } =
    [
        new("empty", "the primary of an empty cluster loses its machine", 0.25, 0) { HasOrders = false, LosesMachine = true },
        new("orders", "the primary loses its machine", 0.25, 0) { LosesMachine = true },
        new("computing", "the primary loses its machine while a job computes", 0.5, 0) { LosesMachine = true, Computes = true },
        new("stop", "the primary stops", 0.5, 0),
        new("settings", "the primary stops; 20 MB of settings", 0.25, 0) { SettingsMegabytes = 20 },
        new("blue-green", "three of six instances stop within 4.5 s", 0.25, 0, 2.5, 4.5),
    ];

    /// <summary>Whether the cluster has the <see cref="Matrix.Load.OrdersState"/>.</summary>
    public bool HasOrders { get; private init; } = true;

    public int SettingsMegabytes { get; private init; }

    public bool LosesMachine { get; private init; }

    /// <summary>Whether the job of each new instance keeps one thread busy.</summary>
    public bool Computes { get; private init; }
}
