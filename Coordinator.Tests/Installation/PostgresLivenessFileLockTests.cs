using System.Diagnostics;
using Coordinator.Installation.Postgres;

namespace Coordinator.Tests.Installation;

[LinuxOnly]
public sealed class PostgresLivenessFileLockTests
{
    [Fact]
    public async Task PostgreSQL_processes_in_another_container_are_detected_until_the_last_one_exits()
    {
        string folder = Directory.CreateTempSubdirectory("server-lock-").FullName;
        var processes = new PostgresLivenessFileLock(folder);
        // Simulate a hung process of an earlier PostgreSQL server that runs alongside a process of the next server.
        using Process first = Start(processes, folder, "first"), second = Start(processes, folder, "second");
        try
        {
            using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(1));
            while (!File.Exists(Path.Combine(folder, "first")) || !File.Exists(Path.Combine(folder, "second")))
                await Task.Delay(10, timeout.Token);
            Assert.False(processes.AreElsewhere);

            // Pretend that the processes run in another container.
            await File.WriteAllTextAsync(Path.Combine(folder, "postgres.server.space"), "another", timeout.Token);
            Assert.True(processes.AreElsewhere);
            first.Kill(entireProcessTree: true);
            await first.WaitForExitAsync(timeout.Token);
            Assert.True(processes.AreElsewhere);
            second.Kill(entireProcessTree: true);
            while (processes.AreElsewhere)
                await Task.Delay(10, timeout.Token);
        }
        finally
        {
            first.Kill(entireProcessTree: true);
            second.Kill(entireProcessTree: true);
            Directory.Delete(folder, recursive: true);
        }
    }

    private static Process Start(PostgresLivenessFileLock processes, string folder, string name)
    {
        var start = new ProcessStartInfo("sh", ["-c", $"touch {Path.Combine(folder, name)}; sleep 600"]);
        processes.HoldBy(start);
        return Process.Start(start)!;
    }
}
