using System.Net;
using System.Text.Json;
using Coordinator.Installation.Postgres;
using Coordinator.Tests.Client;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests where a server stores its data and reads its options.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Processes")]
public sealed class FoldersAndOptionsTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_server_restarts_after_a_crash_when_only_the_owner_can_access_its_folder()
    {
        // When the tests run as root, PostgreSQL runs as a different user that cannot access this folder. The
        // PostgreSQL data is then stored elsewhere. When the tests do not run as root, the data is stored in this
        // folder.
        using TestSiloFolder home = new(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        SiloStartOptions start = new()
        {
            // Use the default data directory, which is relative to the working directory.
            WithoutDefaultArgs = true,
            // Drop CAP_SYS_PTRACE to simulate root in a default container, where root cannot inspect the processes
            // of other users.
            Launcher = Environment.IsPrivilegedProcess
                ? ["setpriv", "--bounding-set", "-sys_ptrace", "--inh-caps", "-sys_ptrace"]
                : [],
        };
        string[] args = ["--listen", home.Address.ToString()];
        await using SiloProcess first = SiloProcess.Start(home, start, args);
        await first.ReadyAsync();
        Assert.True(File.Exists(Path.Combine(home.Folder, "data", "silo.lock")));
        Assert.Equal(Environment.IsPrivilegedProcess, !home.ClusterHome.StartsWith(home.Folder, StringComparison.Ordinal));
        Assert.Contains(home.ClusterHome, first.Output, StringComparison.Ordinal);

        // If the PostgreSQL data is stored elsewhere, the server also reports disk metrics for that location.
        using HttpClient http = new();
        string metrics = await http.GetStringAsync(new Uri(home.Address, "/metrics"));
        Assert.Equal(Environment.IsPrivilegedProcess, metrics.Contains("coordinator_folder=\"postgres\"", StringComparison.Ordinal));
        await first.KillAsync();
        using Postmaster left = home.FindPostmaster()!;
        Assert.True(left.IsAlive);

        await using SiloProcess second = SiloProcess.Start(home, start, args);
        await second.ReadyAsync();
        using Postmaster adopted = home.FindPostmaster()!;
        Assert.Equal(left.Pid, adopted.Pid);
        Assert.Contains("Adopted the private PostgreSQL", second.Output, StringComparison.Ordinal);
        await second.StopAsync();
        Assert.False(left.IsAlive);
    }

    // Only a server that runs as root records the location of the PostgreSQL data.
    [FactAsRoot]
    [Trait("Category", "Slow")]
    public async Task Files_that_a_power_failure_left_empty_are_written_again()
    {
        using TestSiloFolder home = new(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        await using SiloProcess first = SiloProcess.Start(home);
        await first.ReadyAsync();
        await first.StopAsync();

        string note = Path.Combine(home.DataFolder, "postgres.location"), token = Path.Combine(home.DataFolder, "operator.token");
        string noted = File.ReadAllText(note);
        File.WriteAllText(note, "");
        File.WriteAllText(token, "");
        await using SiloProcess second = SiloProcess.Start(home);
        await second.ReadyAsync();
        Assert.DoesNotContain("Creating", second.Output, StringComparison.Ordinal);
        Assert.Equal(noted, File.ReadAllText(note));
        Assert.NotEmpty(File.ReadAllText(token));
        await second.StopAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Deleting_the_data_of_a_running_PostgreSQL_is_logged_and_the_next_start_recreates_it()
    {
        using TestSiloFolder home = new();
        Directory.CreateDirectory(home.DataFolder);
        RecordedLog log = new();
        using (PrivatePostgres first = PrivateServer.Of(home, log))
        {
            await first.StartAsync(CancellationToken.None);
            string folder = home.ClusterHome;
            using Postmaster running = home.FindPostmaster()!;
            Directory.Delete(folder, recursive: true);
            running.Kill();
            while (!log.Lines.Any(line => line.Id == 1024))
                await Task.Delay(20);
            Assert.Contains("is missing", log.Lines.First(line => line.Id == 1024).Text, StringComparison.Ordinal);
            // Earlier versions left this log folder behind. It must not prevent the next start.
            Directory.CreateDirectory(Path.Combine(folder, "log"));
            await first.StopAsync();
        }

        using PrivatePostgres next = PrivateServer.Of(home);
        await next.StartAsync(CancellationToken.None);
        await next.StopAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_long_data_directory_path_with_special_characters_can_be_set_in_appsettings_json()
    {
        using TestSiloFolder home = new();
        string copy = CopyProgram(Path.Combine(home.Folder, "program"));
        string data = Path.Combine("it's $HOME \"q\" ü", new string('x', 120));
        await File.WriteAllTextAsync(Path.Combine(copy, "appsettings.json"), JsonSerializer.Serialize(
            new { Coordinator = new { Listen = home.Address, DataFolder = $"./{data}" } }));

        SiloStartOptions start = new() { ProgramFolder = copy, WithoutDefaultArgs = true };
        await using SiloProcess silo = SiloProcess.Start(home, start);
        await silo.ReadyAsync();
        Assert.Equal(HttpStatusCode.OK, await silo.GetStatusAsync("/health/live"));
        Assert.True(Directory.Exists(Path.Combine(home.Folder, data, "postgres", "cluster")));
        silo.SignalGroup(UnixSignal.Terminate);
        Assert.Equal(0, await silo.ExitAsync());
    }

    [Fact]
    public void The_deployed_appsettings_json_matches_the_one_in_the_repository_root()
    {
        DirectoryInfo top = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(top.FullName, "Coordinator.sln")))
        {
            top = top.Parent!;
        }

        Assert.Equal(
            File.ReadAllText(Path.Combine(top.FullName, "appsettings.json")),
            File.ReadAllText(Path.Combine(SiloProcess.ProgramFolder, "appsettings.json")));
    }

    private static string CopyProgram(string target)
    {
        Directory.CreateDirectory(target);
        foreach (string file in Directory.EnumerateFiles(SiloProcess.ProgramFolder))
        {
            File.Copy(file, Path.Combine(target, Path.GetFileName(file)));
        }

        return target;
    }
}
