using System.Net;
using System.Net.Sockets;
using Coordinator.Peers.Startup;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Tests failed server starts. The server must report the reason and the remedy in one message, and must leave no
/// process running.
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class RejectedStartTests
{
    [Fact]
    public async Task A_second_server_on_the_same_data_directory_is_rejected_and_the_first_keeps_running()
    {
        using TestSiloFolder home = new();
        await using SiloProcess first = SiloProcess.Start(home);
        await first.ReadyAsync();

        await using SiloProcess second = SiloProcess.Start(home, "--listen", "http://127.0.0.1:0");
        await RejectsAsync(second, ExitCode.DataFolderInUse, home.DataFolder, $"pid {first.Pid}", "--data");

        Assert.Equal(HttpStatusCode.OK, await first.GetStatusAsync("/health/ready"));
        await first.StopAsync();
    }

    [Fact]
    public async Task A_port_in_use_is_reported_before_PostgreSQL_is_started()
    {
        using TestSiloFolder home = new();
        using TcpListener other = new(IPAddress.Loopback, home.Port);
        other.Start();

        await using SiloProcess silo = SiloProcess.Start(home);
        await RejectsAsync(silo, ExitCode.AddressUnavailable, $"Port {home.Port}", "--listen", "Coordinator:Listen");

        Assert.False(Directory.Exists(home.ClusterHome));
    }

    [Fact]
    public async Task The_error_for_missing_PostgreSQL_binaries_explains_what_to_install_or_configure()
    {
        using TestSiloFolder home = new();
        string empty = Directory.CreateDirectory(Path.Combine(home.Folder, "no-programs")).FullName;

        await using SiloProcess silo = SiloProcess.Start(home, "--postgres", empty);
        await RejectsAsync(
            silo, ExitCode.NoPostgres, empty, "install", "Coordinator:Postgres:BinFolder", "ConnectionStrings__Coordinator");
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task An_unreachable_database_fails_the_start_without_falling_back_to_a_private_PostgreSQL()
    {
        using TestSiloFolder home = new();
        SiloStartOptions start = new()
        {
            Environment = { ["ConnectionStrings__Coordinator"] = "Host=127.0.0.1;Port=1;Username=u;Password=hidden;Database=d" },
        };

        await using SiloProcess silo = SiloProcess.Start(home, start);
        await RejectsAsync(silo, ExitCode.NoPostgres, "127.0.0.1:1", "ConnectionStrings__Coordinator");

        Assert.DoesNotContain("hidden", silo.Output, StringComparison.Ordinal);
        Assert.False(Directory.Exists(home.ClusterHome));
    }

    [Fact]
    public async Task An_insecure_non_loopback_address_is_rejected_unless_explicitly_allowed()
    {
        using TestSiloFolder home = new();
        await using SiloProcess rejected = SiloProcess.Start(home, "--listen", $"http://0.0.0.0:{home.Port}");
        await RejectsAsync(rejected, ExitCode.BadOptions, $"0.0.0.0:{home.Port}", "AllowInsecure");

        await using SiloProcess allowed =
            SiloProcess.Start(home, "--listen", $"http://0.0.0.0:{home.Port}", "--allow-insecure", "true");
        await allowed.ReadyAsync();
        Assert.Contains("without encryption", allowed.Output, StringComparison.Ordinal);
        await allowed.StopAsync();
    }

    [Theory]
    [InlineData("Coordinator:Postgress:BinFolder", "/x")]
    [InlineData("Coordinator:ElectionTimeout", "soon")]
    [InlineData("Coordinator:Listen", "https://127.0.0.1:7400")]
    public async Task An_invalid_option_is_rejected_and_named_in_the_error(string name, string value)
    {
        using TestSiloFolder home = new();
        await using SiloProcess silo = SiloProcess.Start(home, $"--{name}", value);
        await RejectsAsync(silo, ExitCode.BadOptions, name);
        Assert.False(Directory.Exists(home.DataFolder));
    }

    [Fact]
    public async Task A_file_that_cannot_be_written_is_named_in_the_error()
    {
        using TestSiloFolder home = new();
        string address = Directory.CreateDirectory(Path.Combine(home.DataFolder, "silo.url")).FullName;
        await using SiloProcess silo = SiloProcess.Start(home);
        await RejectsAsync(silo, ExitCode.Failed, address);
    }

    private static async Task RejectsAsync(SiloProcess silo, ExitCode exitCode, params string[] named)
    {
        Assert.Equal((int)exitCode, await silo.ExitAsync());
        Assert.All(named, part => Assert.Contains(part, silo.Output, StringComparison.Ordinal));
        Assert.Contains("Coordinator cannot start: ", silo.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("   at ", silo.Output, StringComparison.Ordinal);
    }
}
