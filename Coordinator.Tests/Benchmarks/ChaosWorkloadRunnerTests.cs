using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Client;
using Coordinator.Simulation.Linearizability;
using Coordinator.Testing;

namespace Coordinator.Tests.Benchmarks;

/// <summary>Tests that a timeout or another error cannot hide a violation that a workload has recorded.</summary>
public sealed class ChaosWorkloadRunnerTests
{
    [Fact]
    public async Task An_interrupted_workload_reports_a_recorded_violation()
    {
        ChaosWorkloadRunner load = Create();
        load.Ledger.Check("key", acknowledged: 2, value: null, version: 0);

        SafetyViolationException violation = await Assert.ThrowsAsync<SafetyViolationException>(() => load.DisposeAsync().AsTask());

        Assert.Contains("2 was acknowledged", violation.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_interrupted_workload_without_a_violation_does_not_throw() =>
        Assert.Null(await Xunit.Record.ExceptionAsync(() => Create().DisposeAsync().AsTask()));

    [Fact]
    public async Task Reading_the_ledger_keys_reports_a_lost_write_immediately()
    {
        await using TestCluster cluster = new();
        AcknowledgedWriteLedger ledger = new();
        foreach (string key in (string[])["first", "second"])
        {
            ledger.Attempt(key, 1);
            ledger.Acknowledge(key, 1);
        }

        await Assert.ThrowsAsync<SafetyViolationException>(() => ledger.CheckAsync(cluster.CreateClient("reader")));

        Assert.StartsWith("key first:", Assert.Single(ledger.Violations), StringComparison.Ordinal);
    }

    [Fact]
    public void An_undecided_history_fails_but_does_not_hide_a_violation_in_another_history()
    {
        Func<LinearizabilityResult> undecided = () => throw new InvalidOperationException();
        Func<LinearizabilityResult> violated = () => throw new SafetyViolationException("Two holders.");

        Assert.Throws<InvalidOperationException>(() => HistoryAssert.All(undecided));
        Assert.Throws<SafetyViolationException>(() => HistoryAssert.All(undecided, violated));
        Assert.Throws<SafetyViolationException>(() => HistoryAssert.All(violated, undecided));
    }

    private static ChaosWorkloadRunner Create() => new(() => new CoordinatorClient("http://127.0.0.1:1"), seed: 1);
}
