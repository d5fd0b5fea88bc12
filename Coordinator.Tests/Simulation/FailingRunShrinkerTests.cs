using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Faults;
using Coordinator.Simulation.Running;

namespace Coordinator.Tests.Simulation;

public sealed class FailingRunShrinkerTests
{
    private const long MaxSeeds = 500;
    private const long MaxRuns = 80;

    [Fact]
    [Trait("Category", "Slow")]
    public void Failing_seed_shrinks_to_a_smaller_replayable_run_that_violates_the_same_invariant() =>
        Shrinks("a restart loses the vote");

    [Fact]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public void Failing_seed_of_a_harder_bug_also_shrinks_to_a_smaller_replayable_run() => Shrinks("reactivation does not take over the row");

    private static void Shrinks(string name)
    {
        PlantedBug bug = PlantedBugCatalog.Named(name);
        ulong seed = PlantedBugDetectionChecker.Hunt(bug, MaxSeeds).Seed!.Value;

        MinimalFailingRun shrunk = Assert.IsType<MinimalFailingRun>(new FailingRunShrinker(seed, bug, MaxRuns).Shrink());

        Assert.True(shrunk.Faults.Count < shrunk.Plan.Count, $"{shrunk.Faults.Count} of {shrunk.Plan.Count} faults remain after shrinking");
        Assert.True(shrunk.SafetyUs < shrunk.Scenario.SafetyUs);
        Assert.InRange(shrunk.Runs, 2, MaxRuns);
        Assert.Equal(shrunk.Whole.Invariant, shrunk.Violation.Invariant);
        var replayed = Assert.Throws<InvariantViolationException>(() => SimulationRun.Run(seed, bug, reduction: shrunk.Smallest));
        Assert.Equal(shrunk.Violation.Message, replayed.Message);
        Assert.Equal(shrunk.Violation.AtUs, replayed.AtUs);
    }

    [Fact]
    public void Bug_that_needs_no_fault_shrinks_to_a_run_without_faults()
    {
        PlantedBug bug = PlantedBugCatalog.Named("a write is acknowledged before it is durable");
        // Every seed exposes this bug, but some need network disturbance or a fault to expose it in time.
        MinimalFailingRun[] shrunk =
            [.. Enumerable.Range(1, 6).Select(seed => new FailingRunShrinker((ulong)seed, bug, MaxRuns).Shrink()).OfType<MinimalFailingRun>()];
        MinimalFailingRun least = Assert.Single(shrunk.Where(run => run.Faults.Count == 0 && run.Smallest.IsNetworkReliable).Take(1));
        Assert.True(least.Clients < least.Scenario.Clients || least.Scenario.Clients == 2);
    }

    [Fact]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public void Replay_command_that_the_shrinker_prints_reproduces_the_violation()
    {
        PlantedBugBuild program = PlantedBugBuild.With(PlantedBugCatalog.Named("a fencing token is reused"));
        ulong seed = program.Hunt(MaxSeeds).Seed!.Value;
        using var shrinking = new StringWriter();
        Assert.Equal(1, program.Run(["--shrink", $"{seed}", "--only", "a fencing token is reused", "--limit", "40"], shrinking, TextWriter.Null));
        string[] lines = shrinking.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        string command = lines.Single(line => line.StartsWith("replay: ", StringComparison.Ordinal));
        string violation = lines.Single(line => line.StartsWith("at ", StringComparison.Ordinal)).Split(" s: ", 2)[1];

        using var replay = new StringWriter();
        Assert.Equal(1, program.Run(ArgumentsOf(command), replay, TextWriter.Null));
        Assert.Contains($"seed {seed}: {violation}", replay.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Shrinking_a_passing_seed_reports_that_there_is_nothing_to_shrink()
    {
        using var output = new StringWriter();
        Assert.Equal(0, CommandLine.Run(["--shrink", "2"], output, TextWriter.Null));
        Assert.Contains("nothing to shrink", output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void Removing_a_fault_does_not_change_the_trace_before_that_fault_would_have_occurred()
    {
        const ulong Seed = 1;
        (Scenario _, IReadOnlyList<PlannedFault> plan) = SimulationRun.Plan(Seed);
        PlannedFault left = plan[plan.Count / 2];
        int[] kept = [.. plan.Where(fault => fault != left).Select(fault => fault.Number)];
        using var whole = new StringWriter();
        using var reduced = new StringWriter();
        SimulationRun.Run(Seed, PlantedBug.None, whole);
        SimulationRun.Run(Seed, PlantedBug.None, reduced, reduction: new RetainedFaultsAndClients { Faults = kept });

        string[] before = whole.ToString().Split('\n')
            .TakeWhile(line => !line.EndsWith($"fault {left.Number}: {left.Kind}", StringComparison.Ordinal)).ToArray();
        Assert.True(before.Length > 100);
        Assert.Equal(before, reduced.ToString().Split('\n').Take(before.Length));
        Assert.DoesNotContain($"fault {left.Number}:", reduced.ToString(), StringComparison.Ordinal);
    }

    private static string[] ArgumentsOf(string command)
    {
        string arguments = command.Split(" -- ", 2)[1];
        string[] quoted = arguments.Split('"');
        return [.. quoted.SelectMany((part, i) => i % 2 == 1 ? [part] : part.Split(' ', StringSplitOptions.RemoveEmptyEntries))];
    }
}
