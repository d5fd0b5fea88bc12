using Coordinator.Peers.Startup;
using Coordinator.Tests.Architecture;
using Coordinator.Tests.Guarantees.Deployments;
using Coordinator.Tests.Postgres;
using Xunit.Sdk;

namespace Coordinator.Tests;

/// <summary>Checks what the selected tests require of the machine, before any fixture is created.</summary>
internal static class TestPrerequisites
{
    /// <summary>
    /// Reports the tests that this operating system cannot run as skipped, and obtains PostgreSQL if a test needs it.
    /// If PostgreSQL is unavailable, one test fails with the explanation, and no test runs.
    /// </summary>
    /// <returns>The tests to run, without <see cref="DeploymentExclusions"/> and unrequested samples.</returns>
    public static async Task<IXunitTestCase[]> CheckAsync(
        IEnumerable<IXunitTestCase> tests, IMessageBus messages, RunSummary summary, CancellationTokenSource cancellation)
    {
        ILookup<bool, IXunitTestCase> canRun = tests
            .Where(test => !DeploymentExclusions.Excludes(ClassOf(test), test.Method.Name))
            .Where(test => ClassOf(test) != typeof(FailureSamples) || FailureSamples.AreRequested)
            .ToLookup(test => OperatingSystem.IsLinux() || !NeedsLinux(test));
        foreach (IXunitTestCase test in canRun[false])
            await ReportAsync(test, "This test requires Linux.", new ExceptionAggregator());
        if (canRun[true].FirstOrDefault(NeedsPostgres) is { } first)
        {
            try
            {
                await PostgresPrograms.PrepareAsync();
            }
            catch (StartupException e)
            {
                ExceptionAggregator failure = new();
                failure.Add(new XunitException($"No tests were run, because they need the PostgreSQL binaries. {e.Message}"));
                await ReportAsync(first, skipReason: null, failure);
                return [];
            }
        }

        return [.. canRun[true]];

        async Task ReportAsync(IXunitTestCase test, string? skipReason, ExceptionAggregator failure) => summary.Aggregate(
            await new XunitTestCaseRunner(test, test.DisplayName, skipReason, [], test.TestMethodArguments, messages, failure, cancellation).RunAsync());
    }

    private static bool NeedsLinux(IXunitTestCase test) => StartsProcesses(test)
        || ClassOf(test).IsDefined(typeof(LinuxOnlyAttribute), inherit: true) || test.Method.GetCustomAttributes(typeof(LinuxOnlyAttribute)).Any();

    private static bool NeedsPostgres(IXunitTestCase test) => StartsProcesses(test) || ClassOf(test).IsAssignableTo(typeof(IClassFixture<PostgresServer>));

    private static bool StartsProcesses(IXunitTestCase test) => test.Traits.GetValueOrDefault("Category")?.Contains("Processes") == true;

    private static Type ClassOf(IXunitTestCase test) => test.TestMethod.TestClass.Class.ToRuntimeType();
}
