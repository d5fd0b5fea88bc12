using System.Net;
using Coordinator.Grains.Groups;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Peers;
using Coordinator.Server.OrleansHosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

/// <summary>An in-process application silo with Coordinator added.</summary>
internal sealed class TestSilo : IAsyncDisposable
{
    private readonly IHost _host;

    private TestSilo(IHost host, int gatewayPort)
    {
        _host = host;
        GatewayPort = gatewayPort;
    }

    public int GatewayPort { get; }

    public IGrainFactory Grains => _host.Services.GetRequiredService<IGrainFactory>();

    public OrleansGroups Groups => _host.Services.GetRequiredService<OrleansGroups>();

    public OrleansRaftGroupList GroupList => Get<OrleansRaftGroupList>();

    public SiloAddress Address => Get<ILocalSiloDetails>().SiloAddress;

    /// <summary>Gets the first group.</summary>
    public OrleansRaftGroup Group => GroupList[0];

    public T Get<T>() where T : notnull => _host.Services.GetRequiredService<T>();

    /// <summary>Starts a silo on free loopback ports.</summary>
    /// <param name="clustering">
    /// The connection string of the Orleans clustering database, or <see langword="null"/> to use the connection string
    /// in <paramref name="options"/>.
    /// </param>
    public static async Task<TestSilo> StartAsync(
        OrleansGroupOptions options, Action<ISiloBuilder>? configure = null, string? clustering = null, bool usesHostingPackage = false)
    {
        int siloPort = FreePort.Find(), gatewayPort = FreePort.Find();
        clustering ??= options.ConnectionString;
        string tables = OrleansTables.ConnectionString(clustering);
        await OrleansTables.InstallAsync(clustering, CancellationToken.None);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(silo =>
        {
            silo.Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = "test");
            silo.UseSmallCaches().ConfigureEndpoints(IPAddress.Loopback, siloPort, gatewayPort);
            silo.UseAdoNetClustering(members =>
            {
                members.Invariant = OrleansTables.Invariant;
                members.ConnectionString = tables;
            });
            silo.AddAdoNetGrainStorageAsDefault(storage =>
            {
                storage.Invariant = OrleansTables.Invariant;
                storage.ConnectionString = tables;
            });
            // The default Orleans handler would terminate the test process.
            silo.Services.AddSingleton<IFatalErrorHandler, NoEnd>();
            silo.UseCoordinatorMembership();
            if (usesHostingPackage)
                silo.UseCoordinator(options.ConnectionString, _ => options);
            else
                silo.UseCoordinator(options);
            configure?.Invoke(silo);
        });
        IHost host = builder.Build();
        await host.StartAsync();
        return new TestSilo(host, gatewayPort);
    }

    /// <summary>Describes the status of the silo's peers.</summary>
    public override string ToString()
    {
        IEnumerable<string> peers = GroupList.SelectMany(group => group.HostedPeers).Select(hosted => hosted.Loop is { Status: var status }
            ? $"{hosted.Key} is {status.Service} as {status.Role} of {status.Leader.Value}, term {status.Term.Value}. {status.Detail}"
            : $"{hosted.Key} is not running yet.");
        PeerActivationBackoff blocked = Get<PeerActivationBackoff>();
        IEnumerable<string> tombstones = blocked.GetBlocked().Select(key => $"{key} has a tombstone for another {blocked.LeftOf(key)}.");
        string membership = Get<ISiloStatusOracle>().CurrentStatus.ToString();
        return string.Join(
            ' ', [$"Silo {Address} is {membership}, ready: {Groups.IsReady}.", Groups.BootstrapCompleted.Exception?.Message, .. peers, .. tombstones]);
    }

    public async ValueTask DisposeAsync()
    {
        await _host.StopAsync();
        await ((IAsyncDisposable)_host).DisposeAsync();
    }

    private sealed class NoEnd : IFatalErrorHandler
    {
        public bool IsUnexpected(Exception exception) => true;

        public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null)
        {
        }
    }
}
