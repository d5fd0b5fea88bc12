using System.Text.Json;
using System.Text.RegularExpressions;
using Coordinator.Client;
using Coordinator.Installation.Postgres;
using Coordinator.Peers.Startup;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Tests growing a cluster by starting more servers that join the first server on the same machine and share its
/// PostgreSQL.
/// </summary>
[Collection(ClusterProcessCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed partial class JoiningSilosTests : IAsyncLifetime
{
    private const int Workers = 4;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly List<TestSiloFolder> _homes = [];
    private readonly List<SiloProcess> _silos = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (SiloProcess silo in _silos)
            await silo.DisposeAsync();
        foreach (TestSiloFolder home in _homes)
            home.Dispose();
        _silos.Clear();
        _homes.Clear();
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task No_request_fails_while_servers_join_and_leave_the_cluster()
    {
        TestSiloFolder home = NewHome(), third = NewHome();
        SiloProcess a = Start(home, new SiloStartOptions { SharesPostgres = true });
        await a.ReadyAsync();
        await using CoordinatorClient client = new(new CoordinatorClientOptions
        {
            Endpoints = [.. new[] { home, third }.Select(one => one.Address.ToString())],
            SessionTtl = WaitTimeout,
            RequestTimeout = WaitTimeout,
        });
        using CancellationTokenSource ending = new();
        Task<int>[] load = [.. Enumerable.Range(0, Workers).Select(worker => LoadAsync(client, worker, ending.Token))];
        await using DeferredAssert reads = DeferredAssert.NoneFailed(load);

        // Start one server with the command that the first server prints. It chooses its address and data directory
        // automatically.
        await a.WroteAsync("--join ");
        Assert.Contains($"--join {home.DataFolder}", a.Output, StringComparison.Ordinal);
        SiloStartOptions asPrinted = new() { WithoutDefaultArgs = true, SharesPostgres = true };
        SiloProcess b = Start(home, asPrinted, "--join", home.DataFolder);
        SiloProcess c = Start(third, new SiloStartOptions { SharesPostgres = true }, "--join", home.DataFolder);
        await b.WroteAsync("Coordinator is ready at");
        await client.Configuration.PutAsync("orders/currency", "EUR");
        await using (CoordinatorClient through = new(ReadyAt().Match(b.Output).Groups[1].Value))
            Assert.Equal("EUR", (await through.Configuration.GetAsync("orders/currency"))!.GetString());
        Assert.True(Directory.Exists(Path.Combine(home.DataFolder, "silos", "2")));
        await UntilAsync(
            async () => (await SilosOfPeersAsync(third)).Distinct().Count() == 3, "each server has a peer");
        await a.StopAsync();
        await b.StopAsync();
        await c.ReadyAsync();
        await UntilAsync(
            async () => (await SilosOfPeersAsync(third)) is [var one, var two, var last] && one == two && two == last && one is not null,
            "the last server has all peers");
        await ending.CancelAsync();
        Assert.All(await Task.WhenAll(load).WaitAsync(WaitTimeout), writes => Assert.True(writes > 0));
        await c.StopAsync();
        Assert.Null(home.FindPostmaster());
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Killed_servers_do_not_delay_the_next_start()
    {
        TestSiloFolder home = NewHome(), second = NewHome(), third = NewHome();
        // Use ports that no other test's server will take after these servers are killed.
        SiloStartOptions atPort() => new() { Environment = new() { ["Coordinator__Orleans__Endpoint"] = $"127.0.0.1:{FreePort.Find()}" } };
        SiloProcess first = Start(home, atPort());
        await first.ReadyAsync();
        SiloProcess b = Start(second, atPort(), "--join", home.DataFolder), c = Start(third, atPort(), "--join", home.DataFolder);
        await Task.WhenAll(b.ReadyAsync(), c.ReadyAsync());
        // Pause all servers first, so that none can mark another as dead before it is killed too.
        _silos.ForEach(silo => silo.Signal(UnixSignal.Stop));
        await Task.WhenAll(first.KillAsync(), b.KillAsync(), c.KillAsync());
        SiloProcess alone = Start(home, new SiloStartOptions());
        await alone.ReadyAsync();
        // The server must detect that the killed processes have exited. Otherwise, Orleans would probe the dead silos
        // for a minute.
        Assert.True(alone.Output.Split("has exited. It is now marked as dead").Length - 1 == 3, string.Join('\n', _silos.Select(silo => silo.Output)));
        await alone.StopAsync();
    }

    [FactWithContainers]
    public async Task A_second_silo_that_cannot_reach_the_shared_PostgreSQL_fails_and_the_first_keeps_serving()
    {
        using TestSiloFolder home = new(), second = new();
        string temporary = Directory.CreateDirectory(Path.Combine(home.Folder, "tmp")).FullName;
        Dictionary<string, string> environment = new() { ["TMPDIR"] = temporary };
        await using SiloProcess first = SiloProcess.Start(home, new SiloStartOptions { Environment = environment, SharesPostgres = true });
        await first.ReadyAsync();
        using Postmaster postgres = home.FindPostmaster()!;

        // Run the second server in its own Linux namespaces, first like a sandboxed service and then like a container.
        foreach (string[] apart in (string[][])[["--mount"], ["--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc"]])
        {
            SiloStartOptions start = new()
            {
                Environment = environment,
                Launcher = ["unshare", .. apart, "sh", "-c", $"mount -t tmpfs none {temporary} && exec \"$0\" \"$@\""],
                SharesPostgres = true,
            };
            await using SiloProcess other = SiloProcess.Start(second, start, "--join", home.DataFolder);
            int code = await other.ExitAsync();
            Assert.True(code == (int)ExitCode.DataFolderInUse, other.Output);
        }

        Assert.True(postgres.IsAlive);
        Assert.Equal(System.Net.HttpStatusCode.OK, await first.GetStatusAsync("/health/ready"));
        await first.StopAsync();
    }

    [Fact]
    public async Task Joining_a_folder_that_does_not_exist_fails_and_names_the_folder()
    {
        using TestSiloFolder home = new();
        await using SiloProcess silo = SiloProcess.Start(home, "--join", "/no/such/folder");
        Assert.Equal((int)ExitCode.BadOptions, await silo.ExitAsync());
        Assert.Contains("The folder /no/such/folder", silo.Output, StringComparison.Ordinal);
    }

    [GeneratedRegex("Coordinator is ready at (\\S+)")]
    private static partial Regex ReadyAt();

    private TestSiloFolder NewHome()
    {
        _homes.Add(new TestSiloFolder());
        return _homes[^1];
    }

    private SiloProcess Start(TestSiloFolder home, SiloStartOptions start, params string[] args)
    {
        _silos.Add(SiloProcess.Start(home, start, args));
        return _silos[^1];
    }

    /// <summary>Locks, writes and reads in a loop until canceled. Any error ends the loop.</summary>
    /// <returns>The number of completed rounds.</returns>
    private static async Task<int> LoadAsync(CoordinatorClient client, int worker, CancellationToken ending)
    {
        int writes = 0;
        while (!ending.IsCancellationRequested)
        {
            await using (LockHandle held = await client.Locks.AcquireAsync($"load/{worker % 2}", WaitTimeout, CancellationToken.None))
                await client.Configuration.PutAsync($"load/{worker}", $"{++writes}", cancellationToken: CancellationToken.None);
            Assert.Equal($"{writes}", (await client.Configuration.GetAsync($"load/{worker}", cancellationToken: CancellationToken.None))?.GetString());
        }
        return writes;
    }

    private static async Task<string?[]> SilosOfPeersAsync(TestSiloFolder requested)
    {
        using HttpClient http = new();
        try
        {
            using JsonDocument status = JsonDocument.Parse(await http.GetStringAsync(new Uri(requested.Address, "/v1/status")));
            return [.. status.RootElement.GetProperty("groups")[0].GetProperty("peers").EnumerateArray()
                .Select(peer => peer.TryGetProperty("silo", out JsonElement silo) ? silo.GetString() : null)];
        }
        catch (HttpRequestException)
        {
            return [];
        }
    }
}
