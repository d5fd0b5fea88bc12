using Coordinator.Benchmarks.Matrix.Clusters;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>Injects a sequence of short failures. The seed determines their kinds, victims and durations.</summary>
internal static class RandomFailureInjector
{
    private static readonly (string Scenario, int Weight)[] Weights =
    [
        ("server-killed", 12), ("machine-lost", 6), ("server-hang", 6), ("database-killed", 6), ("database-hang", 3), ("database-cut", 2),
        ("link-cut", 2), ("isolated", 2), ("inbound-cut", 2), ("outbound-cut", 2), ("power-loss", 1), ("rolling-restart", 1),
    ];

    public static async Task InjectAsync(InjectedFailure sequence)
    {
        TestMachineCluster cluster = sequence.Cluster;
        Random random = new(cluster.Options.Seed);
        FailureScenario[] scenarios = [.. Weights.SelectMany(kind => Enumerable.Repeat(FailureScenario.Named(kind.Scenario), kind.Weight))
            .Where(scenario => scenario.AppliesTo(cluster.Deployment))];
        for (int number = 1; number <= cluster.Options.Faults; number++)
        {
            FailureScenario scenario = scenarios[random.Next(scenarios.Length)];
            // A quarter of the failures begin before the cluster has recovered from the previous one.
            if (random.Next(4) != 0 || scenario.Name == "rolling-restart")
                await cluster.AwaitHealthyAsync();
            InjectedFailure failure = new(cluster, cluster.Servers[random.Next(3)], cluster.Servers[random.Next(3)], sequence.Load);
            string step = $"seed {cluster.Options.Seed}, failure {number}: {scenario.Name}:{failure.Victim.Letter}";
            cluster.Announce(step);
            Console.WriteLine($"    {step}");
            await scenario.InjectAsync(failure);
            await Task.Delay(random.Next(100, 6_000));
            await cluster.RepairAsync();
            sequence.Load?.NextRound();
        }
    }
}
