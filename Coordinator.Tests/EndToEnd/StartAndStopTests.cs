using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Coordinator.Installation.Postgres;
using Coordinator.Peers.Startup;
using Npgsql;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Tests that a server starts, stops and restarts, even after the server or its PostgreSQL was killed or interrupted.
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class StartAndStopTests
{
    [Fact]
    public async Task Ctrl_C_stops_a_server_gracefully_and_a_second_Ctrl_C_forces_it_to_exit()
    {
        using TestSiloFolder home = new();
        await using (SiloProcess first = SiloProcess.Start(home))
        {
            await first.ReadyAsync();
            await first.WroteAsync($"Coordinator is ready at http://127.0.0.1:{home.Port}");
            Assert.Equal(HttpStatusCode.OK, await first.GetStatusAsync("/health/live"));
            await ExecuteAsync(home, "CREATE TABLE mark (n int)");
            await first.StopAsync(UnixSignal.Interrupt);
            Assert.Contains("database system is shut down", home.ReadPostgresLog(), StringComparison.Ordinal);
        }

        for (int run = 1; ; run++)
        {
            await using SiloProcess second = SiloProcess.Start(home);
            await second.ReadyAsync();
            await ExecuteAsync(home, "INSERT INTO mark VALUES (1)");
            using Postmaster postmaster = home.FindPostmaster()!;
            UnixSignals.Send(postmaster.Pid, UnixSignal.Stop); // Pause PostgreSQL to slow down the graceful shutdown.
            second.SignalGroup(UnixSignal.Interrupt);
            await second.WroteAsync("Stopping: Ctrl-C");
            // An immediate second signal would be treated as the same key press.
            await Task.Delay(600);
            // On a busy machine, the graceful shutdown may already have finished.
            if (second.HasExited && second.ExitCode == 0 && run < 3)
                continue;
            second.SignalGroup(UnixSignal.Interrupt);

            Assert.Equal((int)ExitCode.Forced, await second.ExitAsync());
            Assert.False(postmaster.IsAlive);
            return;
        }
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task The_server_tolerates_a_killed_or_unresponsive_PostgreSQL()
    {
        using TestSiloFolder home = new();
        await using SiloProcess first = SiloProcess.Start(home);
        await first.ReadyAsync();
        await first.KillAsync();
        home.FindPostmaster()!.Kill();
        // Occupy the Orleans port of the killed silo, as an unrelated process might. The restarted server must still
        // detect that the previous silo process has exited.
        string port = (await File.ReadAllTextAsync(Path.Combine(home.DataFolder, "orleans.ports"))).Split(' ')[0];
        using TcpListener stranger = new(IPAddress.Loopback, int.Parse(port, CultureInfo.InvariantCulture));
        try
        {
            stranger.Start();
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            // Another test's server already occupies the port, which serves this test equally well.
        }

        await using SiloProcess second = SiloProcess.Start(home);
        await second.ReadyAsync();
        Assert.Contains("has exited. It is now marked as dead", second.Output, StringComparison.Ordinal);
        string pidFile = Path.Combine(home.ClusterFolder, PostmasterPidFile.Name);
        string[] lines = await File.ReadAllLinesAsync(pidFile);
        await second.KillAsync();
        home.FindPostmaster()!.Kill();
        lines[0] = $"{Environment.ProcessId}";
        await File.WriteAllLinesAsync(pidFile, lines);

        await using SiloProcess third = SiloProcess.Start(home);
        await third.ReadyAsync();
        Assert.Contains($"pid file, because process {Environment.ProcessId} does not belong", third.Output, StringComparison.Ordinal);
        await third.KillAsync();
        home.FindPostmaster()!.Kill();

        // PostgreSQL can leave an empty pid file if it is killed during startup.
        await File.WriteAllTextAsync(pidFile, "");
        await using SiloProcess fourth = SiloProcess.Start(home);
        await fourth.ReadyAsync();
        Assert.Contains("Deleting the empty file", fourth.Output, StringComparison.Ordinal);

        // If only PostgreSQL is killed, the server restarts it.
        using Postmaster killed = home.FindPostmaster()!;
        killed.Kill();
        await fourth.WroteAsync("has exited or is unreachable. Restarting it");
        await fourth.WroteAsync("started, pid", 2);
        using Postmaster next = home.FindPostmaster()!;
        Assert.NotEqual(killed.Pid, next.Pid);
        Assert.Equal(PostgresAddress.Of(killed.File), PostgresAddress.Of(next.File));
        await ExecuteAsync(home, "SELECT 1");

        UnixSignals.Send(next.Pid, UnixSignal.Stop);
        await fourth.StopAsync();
        Assert.False(next.IsAlive);
    }

    [Fact]
    public async Task The_next_start_succeeds_after_a_start_is_interrupted_at_any_stage()
    {
        using TestSiloFolder home = new();
        int runs = 0;
        do
        {
            if (runs > 0)
                Directory.Delete(home.DataFolder, recursive: true);
            // An interrupted start can leave this folder owned by root instead of the PostgreSQL user.
            Directory.CreateDirectory(home.ClusterHome);
            await using SiloProcess interruptedInInitdb = SiloProcess.Start(home);
            await interruptedInInitdb.WroteAsync("Creating a private PostgreSQL");
            await interruptedInInitdb.StopAsync(UnixSignal.Interrupt);
        }
        // On a busy machine, initdb may finish before the signal arrives.
        while (Directory.Exists(home.ClusterFolder) && ++runs < 3);
        Assert.False(Directory.Exists(home.ClusterFolder));

        await using SiloProcess killedInInitdb = SiloProcess.Start(home);
        await FileAppearsAsync(home.ClusterHome, "new-*");
        killedInInitdb.SignalGroup(UnixSignal.Kill);
        await killedInInitdb.ExitAsync();
        Assert.False(Directory.Exists(home.ClusterFolder));

        await using SiloProcess stoppedAsPostgresStarts = SiloProcess.Start(home);
        await FileAppearsAsync(home.ClusterHome, "log");
        await stoppedAsPostgresStarts.StopAsync();

        await using SiloProcess last = SiloProcess.Start(home);
        await last.ReadyAsync();
        Assert.Empty(Directory.EnumerateFileSystemEntries(home.ClusterHome, "new-*"));
        Assert.True(Directory.Exists(Path.Combine(home.DataFolder, "postgres", "cluster")));
        await last.StopAsync();
    }

    [FactWithContainers]
    public async Task A_second_PostgreSQL_does_not_start_while_one_still_runs_in_another_container()
    {
        using TestSiloFolder home = new();
        string kill = Path.Combine(home.Folder, "kill"), killed = Path.Combine(home.Folder, "killed");
        SiloStartOptions contained = new()
        {
            // The server is not the container's init process, so its children keep running after it is killed.
            Launcher =
            [
                "unshare", "--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
                $"\"$0\" \"$@\" & while [ ! -e {kill} ]; do sleep 0.1; done; kill -KILL $!; wait $!; touch {killed}; sleep 3600",
            ],
        };
        await using (SiloProcess container = SiloProcess.Start(home, contained))
        {
            await container.ReadyAsync();
            await File.WriteAllTextAsync(kill, "");
            await FileAppearsAsync(home.Folder, Path.GetFileName(killed));
            using PrivatePostgres second = PrivateServer.Of(home);
            Exception? rejection = await Record.ExceptionAsync(() => second.StartAsync(CancellationToken.None));
            await second.StopAsync();
            Assert.Equal(ExitCode.DataFolderInUse, (rejection as StartupException)?.ExitCode);
        }

        using PrivatePostgres next = PrivateServer.Of(home);
        await next.StartAsync(CancellationToken.None);
        await next.StopAsync();
    }

    private static async Task ExecuteAsync(TestSiloFolder home, string sql)
    {
        await using NpgsqlConnection connection = await home.ConnectAsync();
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync();
    }

    private static async Task FileAppearsAsync(string folder, string pattern)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromSeconds(60));
        while (!Directory.Exists(folder) || !Directory.EnumerateFileSystemEntries(folder, pattern).Any())
        {
            await Task.Delay(1, timeout.Token);
        }
    }
}
