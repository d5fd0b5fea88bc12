using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Client;

namespace Coordinator.Tests.Benchmarks;

/// <summary>Tests workloads that are disposed early, as after a timeout. The clients never connect.</summary>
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

    private static ChaosWorkloadRunner Create() => new(() => new CoordinatorClient("http://127.0.0.1:1"), seed: 1);
}
