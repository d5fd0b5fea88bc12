using System.Diagnostics;
using Coordinator.Installation.Postgres;
using Coordinator.Peers;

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
            first.KillTree();
            await first.WaitForExitAsync(timeout.Token);
            Assert.True(processes.AreElsewhere);
            second.KillTree();
            while (processes.AreElsewhere)
                await Task.Delay(10, timeout.Token);
        }
        finally
        {
            first.KillTree();
            second.KillTree();
            Directory.Delete(folder, recursive: true);
        }
    }

    private static Process Start(PostgresLivenessFileLock processes, string folder, string name)
    {
        // Use only built-in commands. A process that the shell starts while it is being killed could keep the lock.
        var start = new ProcessStartInfo("sh", ["-c", $": > {Path.Combine(folder, name)}; read -r line"]) { RedirectStandardInput = true };
        processes.HoldBy(start);
        return Process.Start(start)!;
    }
}
