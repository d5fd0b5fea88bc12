using System.Diagnostics;

namespace Coordinator.Tests.Architecture;

/// <summary>Tests which failures of a process test <c>.ci/run</c> forgives if the test passes a second time.</summary>
[LinuxOnly]
public sealed class RetryRuleTests
{
    [Fact]
    public async Task Only_timeouts_and_failed_requests_are_retried()
    {
        (string Test, string Message)[] failures =
        [
            ("timeout", "System.TimeoutException : The operation has timed out."),
            ("wait", "Timed out waiting for this condition: a leader is elected"),
            ("start", "Class fixture type 'RunningCluster' threw in InitializeAsync\n---- System.InvalidOperationException : The silo did not get ready."),
            ("equal", Record.Exception(() => Assert.Equal("kept", "lost")).Message),
            ("message", Record.Exception(() => Assert.Fail("Token 3 followed token 4.")).Message),
            ("throws", "Assert.Throws() Failure: Exception type was not an exact match\n---- System.TimeoutException : Late."),
            ("null", "System.NullReferenceException : Object reference not set to an instance of an object."),
            ("history", "Coordinator.SafetyViolationException : Safety violation: token 7 was granted twice"),
            ("empty", "System.InvalidOperationException : Sequence contains no elements"),
            ("nullable", "System.InvalidOperationException : Nullable object must have a value."),
            ("property", "System.Collections.Generic.KeyNotFoundException : The given key was not present in the dictionary."),
            ("index", "System.ArgumentOutOfRangeException : Index was out of range."),
            ("crash", "System.TimeoutException : The server exited with code 134. Output:\nUnhandled exception. System.InvalidOperationException: Bug."),
            ("cleanup", "System.AggregateException : One or more errors occurred.\n----- Inner Stack Trace #1 (Xunit.Sdk.TrueException) -----"),
        ];
        string results = Path.GetTempFileName();
        await File.WriteAllLinesAsync(results, failures.Select(failure => $"""
            <UnitTestResult testName="{failure.Test}" outcome="Failed">
              <ErrorInfo>
                <Message>{failure.Message}</Message>
              </ErrorInfo>
            </UnitTestResult>
            """));

        string[] arguments = ["-c", """. .ci/results.sh; tests_that Failed "$0" | retryable "$0" """, results];
        using Process bash = Process.Start(new ProcessStartInfo("bash", arguments) { WorkingDirectory = RepositoryRoot.Path, RedirectStandardOutput = true })!;
        string retried = await bash.StandardOutput.ReadToEndAsync();
        File.Delete(results);

        Assert.Equal("start\ntimeout\nwait\n", retried);
    }
}
