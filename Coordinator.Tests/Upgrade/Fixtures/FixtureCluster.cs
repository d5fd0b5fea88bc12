using System.Collections.Concurrent;
using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Peers.Startup;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Guarantees.Signals;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Xunit.Abstractions;

namespace Coordinator.Tests.Upgrade.Fixtures;

/// <summary>
/// A fixture's data directories and running databases. Its servers start with the options that the generator used,
/// either as processes or in the test process.
/// </summary>
internal sealed class FixtureCluster(string name, ITestOutputHelper output) : IAsyncDisposable
{
    public const string FourthDatabase = "silos";

    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);

    private readonly ConcurrentDictionary<string, TestSiloFolder> _homes = [];
    private readonly ConcurrentDictionary<string, int> _ports = [];
    private readonly ConcurrentQueue<string> _log = [];
    private readonly List<InProcessServer> _servers = [];
    private readonly List<SiloProcess> _processes = [];
    private WebApplication? _application;

    public StoredFixture Fixture { get; } = StoredFixture.Read(name);

    public bool UsesEmbeddedHost { get; set; }

    public Dictionary<string, FixtureDatabase> Databases { get; } = [];

    public IEnumerable<FixtureDatabase> PeerDatabases => Databases.Where(database => database.Key != FourthDatabase).Select(database => database.Value);

    public string[] Urls => [.. Fixture.Servers.Select(UrlOf)];

    public string Log => string.Join('\n', _log.Concat(_processes.Select(process => process.Output)));

    public TestSiloFolder Home(string folder) => _homes.GetOrAdd(folder, _ =>
    {
        TestSiloFolder home = new();
        RestrictedFolderCreator.Create(home.DataFolder);
        return home;
    });

    public async Task LoadAsync()
    {
        foreach (string server in Fixture.Servers)
            Fixture.ExtractDataFolder(server, Home(server).DataFolder);
        foreach (string database in Fixture.Databases.Keys)
            Databases.Add(database, new FixtureDatabase(Home(database)));
        await Task.WhenAll(Databases.Select(database => database.Value.LoadAsync(Fixture.Databases[database.Key], Fixture.ReadDump(database.Key))));
    }

    /// <summary>Starts the servers or the application in the test process, and waits until they are ready.</summary>
    public async Task StartAsync()
    {
        if (Fixture.IsApplication)
        {
            await StartApplicationAsync();
        }
        else
        {
            foreach (string server in Fixture.Servers)
                StartInProcess(server);
        }
        await ReadyAsync();
    }

    public void StartInProcess(string server) =>
        _servers.Add(new InProcessServer([.. ArgumentsOf(server), .. AddressOf(server)], Databases.GetValueOrDefault(server)?.ConnectionString, _log.Enqueue));

    public async Task ReadyAsync()
    {
        await Task.WhenAll(_servers.Select(server => server.Ready)).WaitAsync(StartTimeout);
        foreach (string url in Urls)
            await UntilAsync(() => new FixtureApi(url).IsServingAsync(), $"{url} serves requests");
    }

    /// <param name="program">The folder of a release, or null for this build.</param>
    public SiloProcess StartProcess(string server, string? program = null)
    {
        SiloStartOptions start = new() { ProgramFolder = program, SharesPostgres = true };
        _processes.Add(SiloProcess.Start(Home(server), start, ArgumentsOf(server)));
        return _processes[^1];
    }

    /// <summary>Starts the application as a process.</summary>
    public Process StartApplicationProcess()
    {
        TestSiloFolder home = Home(Fixture.Servers[0]);
        string arguments = string.Join('\n', Databases["shop"].ConnectionString, home.DataFolder, "Direct", $"http://127.0.0.1:{home.Port}");
        ProcessStartInfo info = new("dotnet", [typeof(ServingInstanceProgram).Assembly.Location, ServingInstanceProgram.Name, arguments])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            Environment = { ["Coordinator__Secrets__KeyFile"] = StoredFixture.KeyFile },
        };
        Process process = Process.Start(info)!;
        process.OutputDataReceived += (_, line) => _log.Enqueue(line.Data ?? "");
        process.BeginOutputReadLine();
        return process;
    }

    /// <summary>Restores the fixture's backup to a new cluster in the test process, and returns its URL.</summary>
    public async Task<string> RestoreBackupAsync()
    {
        const string Restored = "restored";
        string backup = Path.Combine(Home(Restored).Folder, "backup.snapshot");
        Fixture.ExtractBackup(backup);
        FixtureDatabase database = Databases.Values.First();
        await database.ExecuteAsync($"CREATE DATABASE {Restored}");

        string[] args =
        [
            .. AddressOf(Restored), "--Coordinator:Host", "Embedded", "--Coordinator:Secrets:KeyFile", StoredFixture.KeyFile, "--restore", backup,
            "--keep-tokens", "true",
        ];
        _servers.Add(new InProcessServer(args, $"{database.ConnectionString};Database={Restored}", _log.Enqueue));
        await _servers[^1].Ready.WaitAsync(StartTimeout);
        return $"http://127.0.0.1:{Home(Restored).Port}";
    }

    /// <summary>Stops everything that runs in the test process.</summary>
    public async Task StopAsync()
    {
        await Task.WhenAll(_servers.Select(server => server.DisposeAsync().AsTask()));
        _servers.Clear();
        if (_application is { } application)
        {
            _application = null;
            await application.StopAsync();
            await application.DisposeAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(Log);
        try
        {
            await StopAsync();
        }
        finally
        {
            foreach (SiloProcess process in _processes)
                await process.DisposeAsync();
            await Task.WhenAll(Databases.Values.Select(database => database.DisposeAsync().AsTask()));
            foreach (TestSiloFolder home in _homes.Values)
                home.Dispose();
        }
    }

    private string UrlOf(string server) => $"http://127.0.0.1:{Home(server).Port}{(Fixture.IsApplication ? "/coordinator" : "")}";

    private int PortOf(string purpose) => _ports.GetOrAdd(purpose, _ => FreePort.Find());

    private string[] AddressOf(string server) => new SiloStartOptions().DefaultArgs(Home(server));

    private string[] ArgumentsOf(string server)
    {
        Dictionary<string, string> options = new()
        {
            ["Coordinator:OperatorToken"] = StoredFixture.OperatorToken,
            ["Coordinator:Secrets:KeyFile"] = StoredFixture.KeyFile,
        };
        if (Fixture.Deployment == "cluster-host")
            AddClusterHostOptions(options, server);
        else if (UsesEmbeddedHost)
            options["Coordinator:Host"] = "Embedded";
        else
            AddOrleansOptions(options, server);
        return [.. options.SelectMany(option => new[] { $"--{option.Key}", option.Value })];
    }

    private void AddClusterHostOptions(Dictionary<string, string> options, string server)
    {
        options["Coordinator:Host"] = "Cluster";
        options["Coordinator:Cluster:Secret"] = "a secret of the fixtures";
        options["Coordinator:Cluster:SiloId"] = server;
        foreach ((int index, string other) in Fixture.Servers.Index())
        {
            options[$"Coordinator:Cluster:Silos:{index}:Id"] = other;
            options[$"Coordinator:Cluster:Silos:{index}:Link"] = $"ws://127.0.0.1:{PortOf($"link {other}")}";
            options[$"Coordinator:Cluster:Silos:{index}:Url"] = UrlOf(other);
        }
    }

    private void AddOrleansOptions(Dictionary<string, string> options, string server)
    {
        options["Coordinator:Orleans:SiloName"] = server;
        options["Coordinator:Orleans:Endpoint"] = $"127.0.0.1:{PortOf($"silo {server}")}";
        options["Coordinator:Orleans:GatewayPort"] = $"{PortOf($"gateway {server}")}";
        if (Fixture.Deployment != "peer-databases")
            return;

        foreach ((string key, FixtureDatabase database) in Databases)
            options[key == FourthDatabase ? "ConnectionStrings:Coordinator" : $"Coordinator:Orleans:Databases:{key}"] = database.ConnectionString;
    }

    private async Task StartApplicationAsync()
    {
        TestSiloFolder home = Home(Fixture.Servers[0]);
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { ContentRootPath = home.Folder });
        builder.Logging.ClearProviders().AddFilter("Microsoft", LogLevel.Warning).AddFilter("Orleans", LogLevel.Warning);
        builder.Services.AddSingleton<ILoggerProvider>(_ => new ConsoleFormatLoggerProvider(_log.Enqueue));
        builder.Configuration["Coordinator:Secrets:KeyFile"] = StoredFixture.KeyFile;
        builder.Services.AddAuthorization();
        ServingInstanceProgram.AddCoordinator(builder, Databases["shop"].ConnectionString, home.DataFolder, "Direct");
        builder.Services.AddScheduledJob("shop/leap-day", "0 2 29 2 *", (JobRun _) => Task.CompletedTask);

        _application = builder.Build();
        _application.Urls.Add($"http://127.0.0.1:{home.Port}");
        _application.MapCoordinator().AllowAnonymous();
        await _application.StartAsync().WaitAsync(StartTimeout);
    }
}
