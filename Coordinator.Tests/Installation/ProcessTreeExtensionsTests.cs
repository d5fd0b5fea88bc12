using System.Diagnostics;
using Coordinator.Peers;

namespace Coordinator.Tests.Installation;

[LinuxOnly]
public sealed class ProcessTreeExtensionsTests
{
    [Theory]
    [InlineData("(setsid sh -c 'sleep 300 & echo started; wait' & wait) & wait")]
    [InlineData("(echo started; for i in $(seq 200); do sleep 300 & done; wait) & wait")]
    [InlineData("sleep 300 & kill -STOP $!; echo started; kill -STOP $$")]
    public async Task No_descendant_survives(string script)
    {
        using Process shell = await StartAsync(script);

        shell.KillTree();

        // The output ends only when every process that inherited it has exited.
        Assert.Empty(await shell.StandardOutput.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(2)));
    }

    [Fact]
    public async Task The_process_list_is_not_read_once_per_descendant()
    {
        using Process shell = await StartAsync("for i in $(seq 100); do sleep 300 & done; echo started; wait");
        long oneListing = AllocatedBy(() => LinuxProcessInfoReader.ReadChildren());

        Assert.InRange(AllocatedBy(shell.KillTree), 1, 20 * oneListing);

        static long AllocatedBy(Action action)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            action();
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    private static async Task<Process> StartAsync(string script)
    {
        Process shell = Process.Start(new ProcessStartInfo("sh", ["-c", script]) { RedirectStandardOutput = true })!;
        Assert.Equal("started", await shell.StandardOutput.ReadLineAsync());
        return shell;
    }
}
