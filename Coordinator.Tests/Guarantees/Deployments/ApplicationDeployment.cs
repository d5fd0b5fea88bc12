using System.Collections.Concurrent;
using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Guarantees.Signals;
using Coordinator.Tests.Upgrade;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>
/// An application that hosts Coordinator, and starts from the <see cref="OrdersState"/>. One instance is a process that
/// can fail, and each client belongs to another instance in the test process. Invariant: the process runs alone between
/// tests, and therefore leads when one starts.
/// </summary>
/// <param name="release">The release that the process runs, or null for this build.</param>
internal sealed class ApplicationDeployment(DeploymentKind kind, EarlierVersionBuild? release = null) : Deployment
{
    private readonly TestSiloFolder _home = new();
    private readonly List<IHost> _instances = [];
    private readonly ConcurrentQueue<string> _log = [];
    private readonly ConcurrentQueue<string> _newLog = [];
    private readonly ConcurrentQueue<ISignalSource> _instanceSources = [];
    private string _connectionString = "";
    private DatabaseRoute? _route;
    private UserProcess? _process;
    private Task _exit = Task.CompletedTask;
    private bool _isSuspected;

    public override string HolderArguments => $"{_connectionString}\n{_home.Folder}\n{kind}";

    public override string Log => string.Join('\n', _log);

    public override IEnumerable<ISignalSource> SignalSources => release is null ? _instanceSources.Append(new HttpSignalSource(Urls[0])) : _instanceSources;

    protected override string[] Urls => [$"{_home.Address}coordinator"];

    public override async Task StartAsync()
    {
        string database = await AddDatabaseAsync();
        _connectionString = Databases[0].ConnectionString(database);
        _route = new DatabaseRoute(Databases[0], database);
        await RepairAsync();
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [.. Urls], RequestTimeout = TimeSpan.FromMinutes(2) });
        await OrdersState.CreateAsync(client, _connectionString);
    }

    public async Task<NpgsqlConnection> ConnectToDatabaseAsync()
    {
        NpgsqlConnection connection = new(new NpgsqlConnectionStringBuilder(_connectionString) { Pooling = false }.ConnectionString);
        await connection.OpenAsync();
        return connection;
    }

    public override async Task<CoordinatorClient> ConnectAsync(Action<CoordinatorClientOptions>? configure = null)
    {
        HostApplicationBuilder builder = GuaranteesPrograms.CreateBuilder(_connectionString, _home.Folder, $"{kind}", configure);
        builder.Logging.Services.AddSingleton<ILoggerProvider>(_ => new ConsoleFormatLoggerProvider(Record));
        builder.Services.AddHealthChecks().AddCoordinator();
        _instances.Add(builder.Build());
        await _instances[^1].StartAsync();
        CoordinatorClient client = _instances[^1].Services.GetRequiredService<CoordinatorClient>();
        await UntilServedAsync(client);
        _instanceSources.Enqueue(new InstanceSignalSource($"instance {_instances.Count}", _instances[^1].Services));
        return client;
    }

    public override async Task CloseClientsAsync()
    {
        await base.CloseClientsAsync();
        _instanceSources.Clear();
        foreach (IHost instance in _instances)
        {
            await instance.StopAsync();
            instance.Dispose();
        }
        _instances.Clear();

        // A real instance is a process, so the next one does not inherit the connections of Orleans' own providers.
        NpgsqlConnection.ClearAllPools();
    }

    public override async Task SignalLeaderAsync(UnixSignal signal)
    {
        if (!_isSuspected || !_exit.IsCompleted)
            UnixSignals.Send(_process!.Pid, signal);
        _isSuspected = signal == UnixSignal.Stop;
        if (_isSuspected)
            return;
        await UntilAsync(() => _exit.IsCompleted);
        _process!.Dispose();
        _process = null;
    }

    public override Task CutLeaderFromDatabaseAsync()
    {
        _isSuspected = true;
        return _route!.CutAsync();
    }

    public override string TakeNewLog()
    {
        List<string> lines = [];
        while (_newLog.TryDequeue(out string? line))
            lines.Add(line);
        return string.Join('\n', lines);
    }

    public override Task KillProcessesAsync() => SignalLeaderAsync(UnixSignal.Kill);

    public override async Task StartProcessesAsync()
    {
        if (_process is null)
        {
            string? assembly = release is null ? null : await release.LoadProgramAsync();
            _process = UserProcess.Start(ServingInstanceProgram.Name, $"{_route!.ConnectionString}\n{_home.Folder}\n{kind}\n{_home.Address}", assembly);
            _exit = _process.FollowAsync(release is null ? Record : _log.Enqueue);
        }
        Assert.False(_exit.IsCompleted, "The instance exited unexpectedly.");
        UnixSignals.Send(_process.Pid, UnixSignal.Continue);
        await using CoordinatorClient client = new(Urls[0]);
        await UntilServedAsync(client);
    }

    public override async Task RepairAsync()
    {
        // Orleans terminates an application's own silo once it learns that it was declared dead, so restart that silo.
        if (_isSuspected && kind == DeploymentKind.OwnSilos)
            await KillProcessesAsync();
        _route!.Open();
        await base.RepairAsync();
    }

    public override async ValueTask DisposeAsync()
    {
        await CloseClientsAsync();
        if (!_exit.IsCompleted)
            await KillProcessesAsync();
        _process?.Dispose();
        if (_route is not null)
            await _route.DisposeAsync();
        await base.DisposeAsync();
        _home.Dispose();
    }

    private void Record(string line)
    {
        _log.Enqueue(line);
        _newLog.Enqueue(line);
    }

    private static async Task UntilServedAsync(CoordinatorClient client)
    {
        await using LockHandle held = await client.Locks.AcquireAsync("shop/ready", TimeSpan.FromMinutes(2));
    }
}
