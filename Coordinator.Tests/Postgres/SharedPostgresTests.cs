using System.Diagnostics;
using Coordinator.Installation.Postgres;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Npgsql;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// Tests that several silos on one machine share the PostgreSQL server in one data folder while silos start, stop or
/// crash.
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class SharedPostgresTests : IClassFixture<SharedPostgresTests.DataFolder>, IDisposable
{
    private const int StartedEvent = 1021;
    private const int AdoptedEvent = 1022;
    private const int NotRestartedEvent = 1024;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    private readonly TestSiloFolder _home;
    private readonly CancellationTokenSource _timeout = new(WaitTimeout);

    public SharedPostgresTests(DataFolder folder) => _home = folder.Home;

    public void Dispose()
    {
        // Only a failed test leaves a server running.
        using Postmaster? left = _home.FindPostmaster();
        left?.Kill();
        _timeout.Dispose();
    }

    [Fact]
    public async Task Silos_that_start_together_create_one_server_and_the_last_to_stop_shuts_it_down()
    {
        using DataFolder blank = new();
        using PrivatePostgres first = Open(folder: blank.Home.DataFolder);
        using PrivatePostgres second = Open(folder: blank.Home.DataFolder);
        string[] addresses = await Task.WhenAll(first.StartAsync(_timeout.Token), second.StartAsync(_timeout.Token));
        Assert.Equal(addresses[0], addresses[1]);

        await first.StopAsync();
        await QueryAsync(addresses[1]);
        await FlushAsync(addresses[1]);
        await second.StopAsync();

        Assert.Null(blank.Home.FindPostmaster());
        Assert.False(Directory.Exists(SocketFolder(addresses[1])));
        Assert.Contains("database system is shut down", blank.Home.ReadPostgresLog(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Silos_that_stop_together_leave_no_server()
    {
        PrivatePostgres[] silos = [Open(), Open(), Open()];
        string address = (await Task.WhenAll(silos.Select(silo => silo.StartAsync(_timeout.Token))))[0];

        await FlushAsync(address);
        await Task.WhenAll(silos.Select(silo => silo.StopAsync()));

        AssertNothingIsLeft(address);
        Array.ForEach(silos, silo => silo.Dispose());
    }

    [Fact]
    public async Task A_silo_that_starts_while_the_last_silo_stops_gets_a_running_server()
    {
        PrivatePostgres last = Open();
        string address = await last.StartAsync(_timeout.Token);
        for (int round = 0; round < 8; round++)
        {
            PrivatePostgres next = Open();
            Task stop = last.StopAsync();
            Assert.Equal(address, await next.StartAsync(_timeout.Token));
            await QueryAsync(address);
            await stop;
            await QueryAsync(address);
            last.Dispose();
            last = next;
        }

        await FlushAsync(address);
        await last.StopAsync();
        last.Dispose();
        AssertNothingIsLeft(address);
    }

    [Fact]
    public async Task The_server_keeps_running_for_the_other_silos_when_one_is_killed()
    {
        await using SiloProcess silo = SiloProcess.Start(_home);
        await silo.ReadyAsync();
        using PrivatePostgres other = Open();
        string address = await other.StartAsync(_timeout.Token);

        await silo.KillAsync();

        await FlushAsync(address);
        await other.StopAsync();
        AssertNothingIsLeft(address);
    }

    [Fact]
    public async Task A_dead_postmaster_is_restarted_by_exactly_one_silo()
    {
        using RecordedLog log = new();
        PrivatePostgres[] silos = [Open(log), Open(log), Open(log)];
        string address = (await Task.WhenAll(silos.Select(silo => silo.StartAsync(_timeout.Token))))[0];
        Assert.Equal(1, Count(log, StartedEvent));

        _home.FindPostmaster()!.Kill();
        await UntilAsync(() => Count(log, StartedEvent) + Count(log, AdoptedEvent) == 2 * silos.Length);
        await FlushAsync(address);
        await Task.WhenAll(silos.Select(silo => silo.StopAsync()));

        Assert.Equal(2, Count(log, StartedEvent));
        Assert.Equal(0, Count(log, NotRestartedEvent));
        AssertNothingIsLeft(address);
        Array.ForEach(silos, silo => silo.Dispose());
    }

    [Fact]
    public async Task A_deleted_socket_is_recreated_at_the_same_address()
    {
        using RecordedLog log = new();
        using PrivatePostgres silo = Open(log);
        string address = await silo.StartAsync(_timeout.Token);

        Directory.Delete(SocketFolder(address), recursive: true);

        await UntilAsync(() => Count(log, StartedEvent) == 2);
        await QueryAsync(address);
        await silo.StopAsync();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_copy_of_the_folder_gets_its_own_server_even_if_the_original_was_running(bool ran)
    {
        using PrivatePostgres original = Open();
        string address = await original.StartAsync(_timeout.Token);
        if (!ran)
        {
            await original.StopAsync();
        }

        using TestSiloFolder copy = new();
        using (Process copying = Process.Start("cp", ["-a", _home.DataFolder, copy.DataFolder]))
        {
            await copying.WaitForExitAsync(_timeout.Token);
        }

        using PrivatePostgres again = Open();
        address = ran ? address : await again.StartAsync(_timeout.Token);
        using PrivatePostgres other = Open(folder: copy.DataFolder);
        string another = await other.StartAsync(_timeout.Token);
        Assert.NotEqual(address, another);
        await QueryAsync(address);
        await QueryAsync(another);

        await other.StopAsync();
        await FlushAsync(address);
        await (ran ? original : again).StopAsync();
        AssertNothingIsLeft(address);
    }

    [Fact]
    public async Task A_new_address_is_chosen_when_a_power_failure_emptied_the_address_file()
    {
        await File.WriteAllTextAsync(Path.Combine(_home.DataFolder, "postgres.address"), "");
        using PrivatePostgres silo = Open();
        await QueryAsync(await silo.StartAsync(_timeout.Token));
        await silo.StopAsync();
    }

    [FactAsRoot]
    public async Task A_socket_folder_that_somebody_else_has_made_is_never_used()
    {
        using RecordedLog log = new();
        using PrivatePostgres silo = Open(log);
        string address = await silo.StartAsync(_timeout.Token);

        // The address cannot change while a silo uses the server.
        Directory.Delete(SocketFolder(address), recursive: true);
        Directory.CreateDirectory(SocketFolder(address));
        await UntilAsync(() => Count(log, NotRestartedEvent) > 0);
        Assert.Contains(log.Lines, line => line.Text.Contains(SocketFolder(address), StringComparison.Ordinal));
        Assert.Null(_home.FindPostmaster());
        await silo.StopAsync();

        using PrivatePostgres next = Open();
        string another = await next.StartAsync(_timeout.Token);
        Assert.NotEqual(address, another);
        await QueryAsync(another);
        await next.StopAsync();
        Directory.Delete(SocketFolder(address)); // Succeeds only if the folder still exists and is empty.
    }

    private PrivatePostgres Open(RecordedLog? log = null, string? folder = null) => new(
        folder ?? _home.DataFolder, new PostgresOptions(null, "postgres", WaitTimeout), log ?? new RecordedLog(), TimeProvider.System);

    private static int Count(RecordedLog log, int id) => log.Lines.Count(line => line.Id == id);

    private static string SocketFolder(string connectionString) => new NpgsqlConnectionStringBuilder(connectionString).Host!;

    private static async Task QueryAsync(string connectionString) => Assert.Equal(1, await ExecuteAsync(connectionString, "SELECT 1"));

    /// <summary>
    /// Runs a checkpoint. A silo allows its server three seconds for a graceful stop, which may not be enough to write
    /// all pending data to a busy disk.
    /// </summary>
    private static async Task FlushAsync(string connectionString) => await ExecuteAsync(connectionString, "CHECKPOINT");

    private static async Task<object?> ExecuteAsync(string connectionString, string sql)
    {
        await using NpgsqlConnection connection = new(connectionString + ";Pooling=false;Command Timeout=120");
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    private void AssertNothingIsLeft(string address)
    {
        Assert.Null(_home.FindPostmaster());
        Assert.False(Directory.Exists(SocketFolder(address)));
    }

    /// <summary>
    /// A data folder that most tests share, because each new data folder requires creating a PostgreSQL database
    /// cluster.
    /// </summary>
    public sealed class DataFolder : IDisposable
    {
        public DataFolder() => Directory.CreateDirectory(Home.DataFolder);

        internal TestSiloFolder Home { get; } = new();

        public void Dispose() => Home.Dispose();
    }
}
