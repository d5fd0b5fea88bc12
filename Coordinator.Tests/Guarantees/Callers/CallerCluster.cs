using System.Net;
using Coordinator.Client;
using Coordinator.Grains.Orleans;
using Coordinator.Hosting;
using Coordinator.Tests.Orleans;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Server;
using Orleans.Hosting;

namespace Coordinator.Tests.Guarantees.Callers;

/// <summary>An Orleans silo in this process that serves every kind of caller.</summary>
public sealed class CallerCluster : IAsyncLifetime
{
    private HttpTestSilo _web = null!;
    private LocalSiloHost _clientSilo = null!;

    /// <summary>Creates a caller of each API, whose grants have the given TTL. Add every new API here.</summary>
    internal static IReadOnlyDictionary<string, Func<CallerCluster, TimeSpan, Task<ILockCaller>>> Adapters { get; } =
        new Dictionary<string, Func<CallerCluster, TimeSpan, Task<ILockCaller>>>
        {
            ["client"] = (cluster, ttl) => Task.FromResult<ILockCaller>(new ClientCaller(cluster.Listener, ttl)),
            ["HTTP"] = (cluster, ttl) => Task.FromResult<ILockCaller>(new HttpCaller(cluster.Listener, ttl)),
            ["DistributedLock"] = (cluster, ttl) => Task.FromResult<ILockCaller>(new DistributedLockCaller(cluster.Listener, ttl)),
            ["grain"] = (cluster, ttl) => Task.FromResult<ILockCaller>(new GrainCaller(cluster.Silo.Grains, ttl)),
            ["grain with a client"] = (cluster, ttl) => Task.FromResult<ILockCaller>(new GrainCaller(cluster._clientSilo.Grains, ttl)),
        };

    internal PostgresServer Database { get; } = new();

    internal TestSilo Silo { get; private set; } = null!;

    /// <summary>A client that competes with the callers and inspects their locks. It outlasts every failure.</summary>
    internal CoordinatorClient Observer { get; private set; } = null!;

    private IPEndPoint Listener => new(IPAddress.Loopback, _web.Address.Port);

    public async Task InitializeAsync()
    {
        await Database.InitializeAsync();
        Silo = await TestSilo.StartAsync(
            new OrleansGroupOptions { ConnectionString = Database.ConnectionString(await Database.CreateDatabaseAsync()) },
            silo => silo.AddOutgoingGrainCallFilter<GrainCallFaults>());
        await UntilAsync(() => Silo.Groups.IsReady);
        _web = await HttpTestSilo.StartAsync(Silo.Groups.Gateways);
        _clientSilo = await LocalSiloHost.StartAsync(silo => silo.UseCoordinatorClient().AddOutgoingGrainCallFilter<GrainCallFaults>()
            .Services.AddCoordinatorClient(client => client.Endpoints.Add(_web.Address.ToString())));
        TimeSpan timeout = TimeSpan.FromMinutes(2);
        Observer = new(new CoordinatorClientOptions { Endpoints = [_web.Address.ToString()], SessionTtl = timeout, RequestTimeout = timeout });
    }

    public async Task DisposeAsync()
    {
        await Observer.DisposeAsync();
        await _clientSilo.DisposeAsync();
        await _web.DisposeAsync();
        await Silo.DisposeAsync();
        await Database.DisposeAsync();
    }
}
