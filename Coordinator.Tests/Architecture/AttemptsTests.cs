using System.Diagnostics;

namespace Coordinator.Tests.Architecture;

/// <summary>Tests how often <c>.ci/run</c> repeats a failed test, with a substitute for <c>dotnet test</c>.</summary>
[LinuxOnly]
[Trait("Category", "Slow")]
public sealed class AttemptsTests
{
    private const string Setup = """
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
            *stall) message='Coordinator.Tests.MachineStallException : The machine stalled for 9 s.' ;;
          esac
          [ $next != long-stall ] || SECONDS=$((SECONDS + 600))
          mkdir -p "$6"
          printf '%s\n' "<UnitTestResult testName=\"a\" outcome=\"$outcome\">" "<Message>$message</Message>" "</UnitTestResult>" \
            "<Counters total=\"1\" executed=\"1\" $counters />" >"$6/a.trx"
          [ $outcome = Passed ]
        }

        """;

    private const string RunTests = Setup + """
        run_tests stage "$0"
        echo "$? $runs $(grep -c ^Attempt <<<"$reports") $(grep -cE '^  stage, attempt .: a \((timeout|stall): ' <<<"$repeats") $passed"
        rm -r "$results"
        """;

    private const string RunTestsWhenIdle = Setup + """
        export -f dotnet
        unset outcomes && export outcomes=$1
        start_when_idle stage
        run_tests stage Processes
        echo "$? $runs $(grep -c . <<<"$failed") $passed"
        rm -r "$results"
        """;

    [Theory]
    [InlineData("Availability", "pass", true)]
    [InlineData("Availability", "timeout pass", true)]
    [InlineData("Availability", "timeout timeout", false)]
    [InlineData("Availability", "stall timeout pass", true)]
    [InlineData("Availability", "timeout stall pass", true)]
    [InlineData("Availability", "stall stall stall", false)]
    [InlineData("Availability", "timeout long-stall", false)]
    [InlineData("Availability", "timeout violation", false)]
    [InlineData("Availability", "violation", false)]
    [InlineData("Processes", "timeout pass", true)]
    [InlineData("Processes", "timeout timeout", false)]
    [InlineData("Processes", "stall stall", false)]
    [InlineData("Processes", "timeout none", false)]
    [InlineData("Processes", "none", false)]
    public async Task A_test_gets_exactly_these_attempts_and_each_failure_and_repeat_is_reported(string category, string outcomes, bool passes)
    {
        string[] attempts = outcomes.Split(' '), arguments = ["-c", RunTests, category, $"{outcomes} pass"];

        using Process bash = Process.Start(new ProcessStartInfo("bash", arguments) { WorkingDirectory = RepositoryRoot.Path, RedirectStandardOutput = true })!;

        int failures = attempts.Count(outcome => outcome is not ("pass" or "none"));
        int repeats = attempts.Skip(1).Count(outcome => outcome != "none");
        Assert.Equal($"{(passes ? 0 : 1)} {attempts.Length} {failures} {repeats} {(passes ? 1 : 0)}\n", await bash.StandardOutput.ReadToEndAsync());
    }

    [Theory]
    [InlineData("pass", "0 0 0 1")]
    [InlineData("violation", "1 0 1 0")]
    [InlineData("none", "1 0 0 0")]
    public async Task Tests_that_ran_in_the_background_are_evaluated_and_do_not_run_again(string outcome, string codeRunsFailedAndPassed)
    {
        using Process bash = Process.Start(
            new ProcessStartInfo("bash", ["-c", RunTestsWhenIdle, "", outcome]) { WorkingDirectory = RepositoryRoot.Path, RedirectStandardOutput = true })!;

        Assert.Equal($"{codeRunsFailedAndPassed}\n", await bash.StandardOutput.ReadToEndAsync());
    }
}
