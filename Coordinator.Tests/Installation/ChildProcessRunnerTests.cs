using System.Diagnostics;
using System.Globalization;
using Coordinator.Installation.Postgres;
using Coordinator.Tests.EndToEnd;

namespace Coordinator.Tests.Installation;

[LinuxOnly]
public sealed class ChildProcessRunnerTests
{
    /// <summary>
    /// Simulates pg_ctl on Windows, where the PostgreSQL server process inherits the output handles of pg_ctl.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Slow")]
    public async Task A_program_completes_even_if_its_child_process_keeps_the_output_open(bool leavesServer)
    {
        string pidFile = Path.GetTempFileName();
        try
        {
            var start = new ProcessStartInfo("sh", ["-c", $"sleep 600 & echo $! > {pidFile}; echo started"]);
            ChildProcessResult result = await ChildProcessRunner.RunAsync(start, CancellationToken.None, leavesServer)
                .WaitAsync(TimeSpan.FromMinutes(2));
            Assert.Equal(0, result.ExitCode);
            Assert.True(leavesServer || result.Output == "started", result.Output);
        }
        finally
        {
            UnixSignals.Send(int.Parse(await File.ReadAllTextAsync(pidFile), CultureInfo.InvariantCulture), UnixSignal.Kill);
            File.Delete(pidFile);
        }
    }
}
