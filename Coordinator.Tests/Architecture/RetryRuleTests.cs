using System.Diagnostics;

namespace Coordinator.Tests.Architecture;

/// <summary>Tests which failures <c>.ci/run</c> repeats, with the results of <see cref="FailureSamples"/>.</summary>
[LinuxOnly]
[Trait("Category", "Slow")]
public sealed class RetryRuleTests
{
    private const string Script = """
        set -uo pipefail
        . .ci/results.sh
        results=$(mktemp -d)
        dotnet test "$0" --filter "FullyQualifiedName~$1" --logger trx --results-directory "$results" >/dev/null 2>&1
        tests_that Failed "$results"/*.trx | while read -r test; do
          reason=$(repeat_reason "$test" "$results"/*.trx)
          name=${test#*&quot;}
          echo "${name%&quot;*}=${reason:-final:}"
        done
        rm -r "$results"
        """;

    [Fact]
    public async Task Only_timeouts_of_waits_and_locks_lost_in_a_measured_stall_are_repeated()
    {
        string[] arguments = ["-c", Script, typeof(FailureSamples).Assembly.Location, typeof(FailureSamples).FullName!];
        ProcessStartInfo start = new("bash", arguments) { WorkingDirectory = RepositoryRoot.Path, RedirectStandardOutput = true };
        start.Environment[FailureSamples.Variable] = "1";

        using Process bash = Process.Start(start)!;
        string[] lines = (await bash.StandardOutput.ReadToEndAsync()).Split('\n', StringSplitOptions.RemoveEmptyEntries);

        Assert.Equal(
            FailureSamples.AllNames.Select(name => $"{name}={name.Split(' ')[0]}").Order(StringComparer.Ordinal),
            lines.Select(line => line.Split(':')[0]).Order(StringComparer.Ordinal));
        Assert.Contains(lines, line => line.Contains("stall: The machine stalled for ", StringComparison.Ordinal));
    }
}
