using System.Diagnostics;

namespace Coordinator.Tests.Architecture;

/// <summary>Tests how often <c>.ci/run</c> repeats a failed test, with a substitute for <c>dotnet test</c>.</summary>
[LinuxOnly]
[Trait("Category", "Slow")]
public sealed class AttemptsTests
{
    private const string Script = """
        set -uo pipefail
        . .ci/results.sh
        . .ci/attempts.sh
        results=$(mktemp -d) outcomes=($1) runs=0
        dotnet() {
          local next=${outcomes[runs++]} outcome=Failed counters='passed="0" failed="1"' message='System.TimeoutException : Late.'
          case $next in
            none) return ;;
            pass) outcome=Passed counters='passed="1" failed="0"' ;;
            violation) message='Assert.Equal() Failure' ;;
            stall) SECONDS=$((SECONDS + 600)) ;;
          esac
          mkdir -p "$6"
          printf '%s\n' "<UnitTestResult testName=\"a\" outcome=\"$outcome\">" "<ErrorInfo>$message</ErrorInfo>" \
            "<Counters total=\"1\" executed=\"1\" $counters />" >"$6/a.trx"
          [ $outcome = Passed ]
        }
        run_tests stage "$0"
        echo "$? $runs $(grep -c ^Attempt <<<"$reports") $passed"
        rm -r "$results"
        """;

    [Theory]
    [InlineData("Availability", "pass", true)]
    [InlineData("Availability", "timeout timeout pass", true)]
    [InlineData("Availability", "timeout timeout timeout", false)]
    [InlineData("Availability", "timeout stall", false)]
    [InlineData("Availability", "timeout violation", false)]
    [InlineData("Availability", "violation", false)]
    [InlineData("Processes", "timeout pass", true)]
    [InlineData("Processes", "timeout timeout", false)]
    [InlineData("Processes", "timeout none", false)]
    [InlineData("Processes", "none", false)]
    public async Task A_test_gets_exactly_these_attempts_and_each_failure_is_reported(string category, string outcomes, bool passes)
    {
        string[] attempts = outcomes.Split(' '), arguments = ["-c", Script, category, $"{outcomes} pass"];

        using Process bash = Process.Start(new ProcessStartInfo("bash", arguments) { WorkingDirectory = RepositoryRoot.Path, RedirectStandardOutput = true })!;

        int failures = attempts.Count(outcome => outcome is not ("pass" or "none"));
        Assert.Equal($"{(passes ? 0 : 1)} {attempts.Length} {failures} {(passes ? 1 : 0)}\n", await bash.StandardOutput.ReadToEndAsync());
    }
}
