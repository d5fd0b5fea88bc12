using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Soak;

/// <summary>
/// Three application instances that host Coordinator or use three servers. Two instances and two servers run
/// throughout, so that a leak accumulates in them. The third of each is restarted regularly.
/// </summary>
internal sealed class SoakDeployment : IAsyncDisposable
{
    public const string InApplication = "in-application";
    public const string Servers = "servers";

    private const int RestartedServer = 2;
    private const int InstanceRestartsPerServerRestart = 5;

    private readonly PostgresPrimaryStandbyPair _database;
    private readonly List<ApplicationProcess> _instances = [];
    private SiloCluster? _cluster;
    private ApplicationProcess? _restarted;
    private string[] _arguments = [];
    private int _restarts;

    private SoakDeployment(PostgresPrimaryStandbyPair database) => _database = database;

    /// <summary>The instances that are never restarted.</summary>
    public IReadOnlyList<ApplicationProcess> Instances => _instances;

    /// <summary>The process IDs of the servers that are never restarted.</summary>
    public int[] ServerPids => [.. _cluster?.SiloPids.Take(RestartedServer) ?? []];

    /// <summary>The connection strings of the databases that store peers.</summary>
    public string[] Databases => _cluster is null
        ? [_database.ConnectionString]
        : [.. _cluster.PeerServers.Select(server => server.ConnectionString("coordinator"))];

    public static async Task<SoakDeployment> StartAsync(string kind, CancellationToken cancellationToken)
    {
        SoakDeployment deployment = new(await PostgresPrimaryStandbyPair.StartAsync(cancellationToken));
        try
        {
            string address = deployment._database.ConnectionString;
            if (kind == Servers)
            {
                deployment._cluster = await SiloCluster.StartAsync(isOrleans: true, cancellationToken);
                address = string.Join(',', await deployment._cluster.AddressesAsync(cancellationToken));
            }
            deployment._arguments = [SoakBenchmarkApp.Command, kind, address];
            deployment._instances.Add(await deployment.StartInstanceAsync());
            deployment._instances.Add(await deployment.StartInstanceAsync());
            return deployment;
        }
        catch
        {
            await deployment.DisposeAsync();
            throw;
        }
    }

    /// <summary>Replaces the third instance, after a stop and a kill in turn, and sometimes the third server.</summary>
    public async Task RestartOthersAsync()
    {
        if (++_restarts % 2 == 0)
            await _restarted!.KillAsync();
        await StopRestartedInstanceAsync();
        _restarted = await StartInstanceAsync();
        await _restarted.RequestAsync("mixed 1");
        if (_cluster is not null && _restarts % InstanceRestartsPerServerRestart == 0)
            await _cluster.RestartAsync(RestartedServer);
    }

    public async ValueTask DisposeAsync()
    {
        await StopRestartedInstanceAsync();
        foreach (ApplicationProcess instance in Enumerable.Reverse(_instances))
            await instance.DisposeAsync();
        if (_cluster is not null)
            await _cluster.DisposeAsync();
        await _database.DisposeAsync();
    }

    private ValueTask StopRestartedInstanceAsync() => Interlocked.Exchange(ref _restarted, null)?.DisposeAsync() ?? default;

    private Task<ApplicationProcess> StartInstanceAsync() => ApplicationProcess.StartAsync(_arguments, _database);
}
