using System.Diagnostics;

namespace Coordinator.Tests.Architecture;

/// <summary>Tests what <c>.ci/run</c> does without a program, with substitutes for the installers.</summary>
[LinuxOnly]
public sealed class CiToolsTests
{
    private const string Script = """
        . .ci/tools.sh
        command() { [ "$2" != "$0" ]; }
        install() { false; }
        install_helm() { false; }
        CI=$1 install_tools
        """;

    [Theory]
    [InlineData("chromium", "true", 1)]
    [InlineData("helm", "true", 1)]
    [InlineData("nft", "true", 1)]
    [InlineData("chromium", "", 0)]
    [InlineData("nothing", "true", 0)]
    public async Task A_program_that_cannot_be_installed_fails_only_a_run_in_CI(string missing, string isCi, int exitCode)
    {
        using Process bash = Process.Start(
            new ProcessStartInfo("bash", ["-c", Script, missing, isCi]) { WorkingDirectory = RepositoryRoot.Path, RedirectStandardError = true })!;
        string error = await bash.StandardError.ReadToEndAsync();
        await bash.WaitForExitAsync();

        Assert.Equal(exitCode, bash.ExitCode);
        Assert.Equal(missing != "nothing", error.Contains($"{missing} is not installed", StringComparison.OrdinalIgnoreCase));
    }
}
