using Coordinator.Grains.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Npgsql;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Hosting;

namespace Coordinator.Grains;

/// <summary>Extension methods that add Coordinator's peers to a silo.</summary>
internal static class OrleansGroupExtensions
{
    /// <summary>
    /// Registers the peers and their placement. Also registers a grain directory and a grain storage named
    /// <see cref="OrleansGroups.ProviderName"/>, which use Coordinator's own tables.
    /// </summary>
    /// <param name="tables">The data source of a dedicated silo's tables, or null to create one.</param>
    /// <param name="store">The membership of a server that has a database per peer, or null.</param>
    public static ISiloBuilder AddOrleansGroup(this ISiloBuilder builder, NpgsqlDataSource? tables, MembershipStore? store)
    {
        if (tables is not null)
            builder.Services.AddKeyedSingleton(OrleansGroups.ProviderName, tables);
        else
            builder.Services.AddKeyedSingleton(OrleansGroups.ProviderName, (services, _) => OpenTables(services.GetRequiredService<OrleansGroupOptions>()));
        if (store is not null)
        {
            builder.AddGrainDirectory(
                OrleansGroups.ProviderName, (services, _) => new PeerDatabaseDirectory(store, new(services.GetRequiredService<OrleansGroups>)));
            DeferredGrainStorage.Add(builder.Services, OrleansGroups.ProviderName, () => AddStorage(builder));
        }
        else
        {
            builder.AddGrainDirectory(OrleansGroups.ProviderName, (services, _) => new ActivationTable(
                OrleansTables.SourceOf(services), services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId));
            AddStorage(builder);
        }
        builder.AddPlacementDirector<PeerPlacement, PeerPlacementDirector>();
        builder.Services.AddSingleton(services => new OwnershipTable(
            OrleansTables.SourceOf(services), services.GetRequiredService<ILocalSiloDetails>().ClusterId,
            services.GetRequiredService<ILocalSiloDetails>().SiloAddress));
        builder.Services.AddSingleton(CreateWithLogger<DatabaseOwnership>);
        builder.Services.AddSingleton<PeerStorageLocations>();
        builder.Services.AddSingleton(services => new OrleansGroups(
            services.GetRequiredService<OrleansGroupOptions>(), services.GetRequiredService<DatabaseOwnership>(),
            services.GetRequiredService<PeerStorageLocations>(), services.GetRequiredService<IGrainFactory>(),
            services.GetRequiredService<ILocalSiloDetails>(), services.GetRequiredService<ILoggerFactory>()));
        builder.Services.AddSingleton(services => services.GetRequiredService<OrleansGroups>().Gateways);
        builder.Services.AddSingleton(services => services.GetRequiredService<OrleansGroups>().Groups);
        builder.Services.AddSingleton(services => services.GetRequiredService<OrleansGroups>().Abilities);
        builder.Services.AddSingleton(services => services.GetRequiredService<OrleansGroups>().PeerGrains);
        builder.Services.AddSingleton(services => services.GetRequiredService<OrleansGroups>().Forwarded);
        builder.Services.AddSingleton(services => services.GetRequiredService<OrleansGroups>().LocalPeers);
        builder.Services.AddSingleton(services => services.GetRequiredService<OrleansGroups>().RemotePeers);
        builder.Services.AddSingleton<PeerDirectory>();
        builder.AddGrainService<PeersHereService>();
        builder.Services.AddSingleton<PeersHereClient>();
        builder.Services.AddSingleton(services => new OwnMembershipMonitor(
            services.GetRequiredService<IClusterMembershipService>(), services.GetRequiredService<ISiloStatusOracle>(),
            services.GetRequiredService<OrleansGroupOptions>().IsCompact, TimeProvider.System, OrleansLog.For<OwnMembershipMonitor>(services)));
        builder.Services.AddSingleton(_ => new SiloConnections(TimeProvider.System));
        builder.Services.AddOptions<SiloConnectionOptions>().Configure<SiloConnections>((connections, known) => known.Follow(connections));
        builder.Services.TryAddSingleton(_ => new SiloSigns(TimeProvider.System));
        builder.Services.AddSingleton<SiloProbes>();
        builder.Services.AddSingleton(CreateWithLogger<SiloPoller>);
        builder.Services.TryAddSingleton<IHeartbeats, ApplicationMembership>();
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(CreateWithLogger<FailureDetector>);
        builder.Services.AddSingleton(CreateWithLogger<PeerSupervisor>);
        builder.Services.AddSingleton(CreateWithLogger<PeerBalancer>);
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, OrleansGroupLifecycle>();
        return builder;
    }

    private static NpgsqlDataSource OpenTables(OrleansGroupOptions options) => OrleansTables.Source(options.ConnectionString, options.DataSource);

    private static void AddStorage(ISiloBuilder builder) =>
        builder.AddAdoNetGrainStorage(OrleansGroups.ProviderName, configure => configure.Configure<IServiceProvider>((storage, services) =>
        {
            storage.Invariant = OrleansTables.Invariant;
            storage.DataSource = OrleansTables.ProviderSourceOf(services);
        }));

    private static T CreateWithLogger<T>(IServiceProvider services) => ActivatorUtilities.CreateInstance<T>(services, OrleansLog.For<T>(services));
}

/// <summary>
/// Connects the groups to the Orleans silo lifecycle. It installs the database tables before anything reads them, and
/// starts the groups once the silo is a cluster member.
/// </summary>
/// <remarks>
/// On shutdown, leadership is transferred first (safety rule 26). Orleans then deactivates all grains, including the
/// peers. The groups are disposed last, when no grain can use them anymore.
/// </remarks>
internal sealed class OrleansGroupLifecycle(
    OrleansGroups groups, OwnMembershipMonitor standing, PeerSupervisor supervisor, PeerBalancer balancer,
    IServiceProvider services, ILogger<OrleansGroups> log)
    : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _standing = Task.CompletedTask;

    public void Participate(ISiloLifecycle observer)
    {
        observer.Subscribe(
            "Coordinator.Tables", ServiceLifecycleStage.First,
            stopping => groups.Options.Membership is { HasMoved: true } store
                ? store.OpenAsync(log, stopping)
                : OrleansTables.InstallAsync(OrleansTables.SourceOf(services), stopping, log));
        observer.Subscribe("Coordinator", ServiceLifecycleStage.Active, Start, _ => StopAsync());
        observer.Subscribe(
            "Coordinator.End", ServiceLifecycleStage.ApplicationServices, _ => Task.CompletedTask,
            _ => groups.DisposeAsync().AsTask());
    }

    public void Dispose() => _stopping.Dispose();

    private Task Start(CancellationToken cancellationToken)
    {
        if (!groups.Options.OwnsMembership)
            MembershipSettings.WarnAboutDifferences(services, log);
        foreach (GroupGateway gateway in groups.Gateways)
            gateway.Doubt = standing.Doubt;
        _standing = Task.Run(() => standing.RunAsync(_stopping.Token), cancellationToken);
        groups.Start(supervisor, balancer);
        return Task.CompletedTask;
    }

    private async Task StopAsync()
    {
        await groups.StopPeersAsync();
        await _stopping.CancelAsync();
        await _standing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
