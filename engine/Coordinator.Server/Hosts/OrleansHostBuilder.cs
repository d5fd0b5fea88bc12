using System.Net;
using System.Net.Sockets;
using Coordinator.Grains.Backup;
using Coordinator.Grains.Membership;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Placement;
using Coordinator.Server.OrleansHosting;
using Coordinator.Silo.Http;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.MembershipService.SiloMetadata;

namespace Coordinator.Server.Hosts;

/// <summary>Composes the .NET host of a silo that is dedicated to Coordinator.</summary>
internal static class OrleansHostBuilder
{
    public static IHost Build(
        string connectionString, ServerOptions options, OrleansHostOptions orleans, IPAddress address, SiloPorts ports, Uri? url,
        ClusterRestore? restore, ILoggerFactory loggers)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Services.AddSingleton(
            _ => new OutageDeduplicatingLoggerFactory(loggers, connectionString) { HasSeveralDatabases = () => orleans.Membership is { HasMoved: true } });
        builder.Services.AddSingleton<ILoggerFactory>(services => services.GetRequiredService<OutageDeduplicatingLoggerFactory>());
        // Replace the default host lifetime, because StopSignals handles Ctrl-C and the other stop signals.
        builder.Services.AddSingleton<IHostLifetime, NoOpHostLifetime>();
        // These options apply to clients that connect through the Orleans cluster.
        builder.Services.Configure<HttpInterfaceOptions>(
            clients => (clients.Secrets, clients.LocalUsers) = (options.Interfaces.Secrets.Copy(), options.Interfaces.LocalUsers));
        builder.Services.AddSingleton<OrleansFatalErrorHandler>();
        builder.Services.AddSingleton<IFatalErrorHandler>(services => services.GetRequiredService<OrleansFatalErrorHandler>());
        builder.UseOrleans(silo =>
        {
            AddIdentity(silo, orleans);
            AddEndpoints(silo, orleans, address, ports);
            AddMembership(silo, orleans, options);
            OrleansLoadStatistics.Disable(silo);
            OrleansTimerAligner.AddTo(silo);
            // Orleans otherwise allocates about 20 MiB of caches for a million grains.
            silo.Configure<GrainDirectoryOptions>(directory => directory.CacheSize = 10_000);
            silo.Services.PostConfigure<GrainTypeOptions>(GrainTypeFilter.RemoveForeign);
            silo.UseCoordinator(options.ToGroupOptions(connectionString) with
            {
                Login = orleans.Login,
                Tables = orleans.Tables,
                Membership = orleans.Membership,
                Databases = orleans.Databases,
                ReplaceLostPeersAfter = orleans.ReplaceLostPeersAfter,
                Url = url?.GetLeftPart(UriPartial.Authority),
                Restore = restore,
            });
            orleans.Configure?.Invoke(silo);
        });
        return builder.Build();
    }

    private static void AddIdentity(ISiloBuilder silo, OrleansHostOptions orleans)
    {
        silo.Configure<global::Orleans.Configuration.ClusterOptions>(cluster =>
        {
            cluster.ClusterId = orleans.ClusterId;
            cluster.ServiceId = orleans.ServiceId;
        });
        silo.Configure<SiloOptions>(named => named.SiloName = orleans.SiloName);
        if (orleans.Zone is { } zone)
            silo.UseSiloMetadata(new Dictionary<string, string> { [PeerSiloLocator.ZoneKey] = zone });
    }

    private static void AddEndpoints(ISiloBuilder silo, OrleansHostOptions orleans, IPAddress address, SiloPorts ports)
    {
        silo.ConfigureEndpoints(address, ports.Silo, orleans.HasGateway ? ports.Gateway : 0, orleans.ListensEverywhere);
        // Orleans' option to listen on any address covers only IPv4.
        if (orleans.ListensEverywhere && address.AddressFamily == AddressFamily.InterNetworkV6)
        {
            silo.Configure<EndpointOptions>(endpoints =>
            {
                endpoints.SiloListeningEndpoint = new IPEndPoint(IPAddress.IPv6Any, ports.Silo);
                endpoints.GatewayListeningEndpoint = orleans.HasGateway ? new IPEndPoint(IPAddress.IPv6Any, ports.Gateway) : null;
            });
        }
        if (orleans.Secure is { } secure)
            silo.Configure(secure);
        silo.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(ports);
    }

    private static void AddMembership(ISiloBuilder silo, OrleansHostOptions orleans, ServerOptions options)
    {
        silo.UseAdoNetClustering(configure => configure.Configure<IServiceProvider>((clustering, services) =>
        {
            clustering.Invariant = OrleansTables.Invariant;
            clustering.DataSource = OrleansTables.ProviderSourceOf(services);
        }));
        if (orleans.Membership is { } store)
        {
            // Reminders would depend on one database. The silos activate the peers without them.
            silo.UseQuorumMembership(store);
        }
        // Only the group catalog registers a reminder, and application instances publish no catalog.
        else if (!options.IsApplicationInstance)
        {
            silo.UseAdoNetReminderService(configure => configure.Configure<IServiceProvider>((reminders, services) =>
            {
                reminders.Invariant = OrleansTables.Invariant;
                reminders.DataSource = OrleansTables.ProviderSourceOf(services);
            }));
        }
        silo.UseCoordinatorMembership();
        // Limit Orleans' own calls to a failed silo. No application grain runs here.
        silo.Configure<SiloMessagingOptions>(messaging => messaging.ResponseTimeout = TimeSpan.FromSeconds(5));
        silo.Services.AddSingleton(new PreviousSiloAddressFile(options.DataFolder));
        HeartbeatMembershipSetup.AddTo(silo, orleans.HeartbeatTimeout);
    }
}
