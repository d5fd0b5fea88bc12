using System.Net;
using System.Net.Sockets;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Grains.Backup;
using Coordinator.Grains.Orleans;
using Coordinator.Installation;
using Coordinator.Silo.Access;
using Coordinator.Silo.Hosting;
using Coordinator.Silo.Http;
using Coordinator.Silo.Orleans;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Npgsql;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.MembershipService.SiloMetadata;

namespace Coordinator.Silo.Hosts;

/// <summary>
/// Hosts peers in a silo of a dedicated Orleans cluster. HTTP is served from the start, and native clients are served
/// once the cluster is bootstrapped.
/// </summary>
internal sealed class OrleansHost : SiloHost
{
    private readonly IHost _host;
    private readonly OrleansOptions _options;
    private readonly OrleansGroups _groups;
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _following = Task.CompletedTask;
    private InstanceKeys? _keys;
    private volatile bool _hasStarted;
    private volatile bool _isStopping;

    private OrleansHost(IHost host, OrleansOptions options)
    {
        _host = host;
        _options = options;
        _groups = host.Services.GetRequiredService<OrleansGroups>();
        Failed = Task.WhenAny(_failed.Task, host.Services.GetRequiredService<OrleansFatalErrorHandler>().Failed).Unwrap();
        host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(SiloStopped);
    }

    protected override IReadOnlyList<GroupGateway> Gateways => _groups.Gateways;

    protected override Welcome? Welcome => _groups.Founded.IsCompletedSuccessfully
        ? new Welcome { ClusterId = _groups.Founded.Result.ToString(), SiloId = _options.SiloName }
        : null;

    public IGrainFactory Grains => _host.Services.GetRequiredService<IGrainFactory>();

    /// <summary>Completes with the cluster id when it is known.</summary>
    public Task<Guid> Founded => _groups.Founded;

    public override bool IsReady => _groups.IsReady;

    public override Task Failed { get; }

    public override void RenewSecrets(CoordinatorOptions options)
    {
        _groups.SecretKey = SecretKey.IdOfFirst(options.SecretKeys);
        _host.Services.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value.SecretKeys = options.SecretKeys;
    }

    /// <summary>Starts the host.</summary>
    /// <param name="certificate">
    /// The certificate for other silos and Orleans clients, if the options enable TLS.
    /// </param>
    /// <param name="url">The client address of this silo, or null to not publish one.</param>
    /// <param name="restore">The backup for a new cluster, or null to start empty.</param>
    /// <param name="serve">
    /// Called at startup, and again whenever <see cref="SiloHost.Configure"/> has more interfaces to add.
    /// </param>
    /// <exception cref="StartupException">The database or the silo's address cannot be used.</exception>
    public static async Task<OrleansHost> StartAsync(
        string connectionString, CoordinatorOptions options, ServerCertificate? certificate, Uri? url, ClusterRestore? restore,
        Action<SiloHost> serve, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        CoordinatorOptions secured;
        InstanceKeys? keys;
        try
        {
            // The silo needs the Orleans tables to find other silos. Installing them also detects an unusable database
            // early.
            await using NpgsqlDataSource tables = OrleansTables.Source(connectionString, options.Orleans!.DataSource);
            await OrleansTables.InstallAsync(tables, cancellationToken, loggers.CreateLogger("Coordinator"));
            (secured, keys) = await AutomaticKeys.SecureAsync(tables, connectionString, options, loggers.CreateLogger("Coordinator"), cancellationToken);
        }
        catch (Exception e) when (ToStartupException(e, connectionString) is { } explained)
        {
            throw explained;
        }
        try
        {
            OrleansHost host = await StartSiloAsync(connectionString, secured, certificate, url, restore, loggers, cancellationToken);
            (host._keys, keys) = (keys, null);
            serve(host);
            host._following = host.FollowFoundingAsync(serve, connectionString);
            return host;
        }
        finally
        {
            if (keys is not null)
                await keys.DisposeAsync();
        }
    }

    private static async Task<OrleansHost> StartSiloAsync(
        string connectionString, CoordinatorOptions options, ServerCertificate? certificate, Uri? url, ClusterRestore? restore, ILoggerFactory loggers,
        CancellationToken cancellationToken)
    {
        OrleansOptions orleans = options.Orleans!;
        IPAddress address = orleans.Address ?? AdvertisedAddress.Of(options.Listen.Address);
        SiloPorts ports = await SiloPorts.ChooseAsync(
            options.DataFolder, orleans.ListensEverywhere ? ListenAddress.AnyOf(address) : address, orleans.SiloPort, orleans.GatewayPort, cancellationToken,
            orleans.FirstPort);
        while (true)
        {
            OrleansHost host = new(
                Build(connectionString, options, certificate, address, ports, url, restore, loggers), orleans);
            try
            {
                await host.JoinAsync(cancellationToken);
                return host;
            }
            catch (Exception e)
            {
                await host.DisposeAsync();
                if (Faults(e).Any(fault => fault is SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse })
                    && ports.TryOthers())
                {
                    continue;
                }

                ports.EndTurn();
                throw NotStarted(e, connectionString, $"{address}:{ports.Silo}, gateway port {ports.Gateway}");
            }
        }
    }

    /// <summary>
    /// Builds a host that is never started while the process waits for PostgreSQL, so that the code is already
    /// JIT-compiled for the real host.
    /// </summary>
    public static async Task WarmUpAsync(CoordinatorOptions options)
    {
        SiloPorts none = SiloPorts.None(options.DataFolder);
        IHost host = Build(
            "Host=never-connected", options, null, IPAddress.Loopback, none, new Uri("http://localhost"), null, NullLoggerFactory.Instance);
        await using var disposed = (IAsyncDisposable)host;
        host.Services.GetRequiredService<global::Orleans.Runtime.Silo>();
    }

    public override void Tell(SiloReport report) => _groups.Names.Report = report;

    public override async ValueTask DisposeAsync()
    {
        _isStopping = true;
        try
        {
            await (_hasStarted ? _host.StopAsync() : FailedSiloStart.StopAsync(_host.Services.GetRequiredService<global::Orleans.Runtime.Silo>()));
        }
        finally
        {
            // Dispose of the groups even if the silo never started.
            await _groups.DisposeAsync();
            await _following;
            if (_host is IAsyncDisposable host)
                await host.DisposeAsync();
            else
                _host.Dispose();
            if (_keys is not null)
                await _keys.DisposeAsync();
        }
    }

    /// <summary>Always waits for the start to end, so that no stage runs after the host was stopped.</summary>
    private async Task JoinAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource abandoned = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task starting = _host.StartAsync(abandoned.Token);
        Task first = await Task.WhenAny(starting, Failed);
        if (first != starting)
        {
            await abandoned.CancelAsync();
            // The fatal error is the cause, and it is thrown below.
            await starting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        _hasStarted = starting.IsCompletedSuccessfully;
        await first;
    }

    private static StartupException NotStarted(Exception e, string connectionString, string place) =>
        Faults(e)
            // A port that cannot be opened is not a database failure.
            .Where(fault => fault is not SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse or SocketError.AddressNotAvailable })
            .Select(fault => ToStartupException(fault, connectionString)).FirstOrDefault(explained => explained is not null)
        ?? new StartupException(
            ExitCode.AddressUnavailable,
            $"Cannot start the Orleans silo at {place}: {e.Message} (options Coordinator:Orleans:Endpoint and Coordinator:Orleans:GatewayPort)", e);

    /// <summary>Returns the exception and all of its inner exceptions.</summary>
    private static IEnumerable<Exception> Faults(Exception e) => e switch
    {
        AggregateException many => many.InnerExceptions.SelectMany(Faults),
        { InnerException: { } inner } => Faults(inner).Prepend(e),
        _ => [e],
    };

    private static IHost Build(
        string connectionString, CoordinatorOptions options, ServerCertificate? certificate, IPAddress address, SiloPorts ports, Uri? url,
        ClusterRestore? restore, ILoggerFactory loggers)
    {
        OrleansOptions orleans = options.Orleans!;
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Services.AddSingleton(loggers);
        // StopSignals handles the process's signals instead of the host lifetime.
        builder.Services.AddSingleton<IHostLifetime, WebServer.NoLifetime>();
        // These options apply to clients that connect through the Orleans cluster.
        builder.Services.Configure<HttpInterfaceOptions>(clients =>
        {
            clients.SecretKeys = options.SecretKeys;
            clients.SecretPrefixes = options.SecretPrefixes;
            clients.CheckedPrefixes = options.CheckedPrefixes;
        });
        builder.Services.AddSingleton<OrleansFatalErrorHandler>();
        builder.Services.AddSingleton<IFatalErrorHandler>(services => services.GetRequiredService<OrleansFatalErrorHandler>());
        builder.UseOrleans(silo =>
        {
            silo.Configure<global::Orleans.Configuration.ClusterOptions>(cluster =>
            {
                cluster.ClusterId = orleans.ClusterId;
                cluster.ServiceId = orleans.ServiceId;
            });
            silo.Configure<SiloOptions>(named => named.SiloName = orleans.SiloName);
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
            silo.UseAdoNetClustering(configure => configure.Configure<IServiceProvider>((clustering, services) =>
            {
                clustering.Invariant = OrleansTables.Invariant;
                clustering.DataSource = OrleansTables.SourceOf(services);
            }));
            silo.UseAdoNetReminderService(configure => configure.Configure<IServiceProvider>((reminders, services) =>
            {
                reminders.Invariant = OrleansTables.Invariant;
                reminders.DataSource = OrleansTables.SourceOf(services);
            }));
            if (orleans.Zone is { } zone)
                silo.UseSiloMetadata(new Dictionary<string, string> { [PeerDirectory.ZoneKey] = zone });
            if (orleans is { Tls: not OrleansTlsMode.None, CertificateAuthority: { } authority } && certificate is not null)
                silo.Configure<SiloConnectionOptions>(connections => OrleansTls.Use(connections, orleans.Tls, certificate, authority, orleans.CertificateNames));
            if (orleans.Secure is { } secure)
                silo.Configure(secure);
            silo.UseCoordinatorMembership();
            silo.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(ports);
            silo.Services.AddSingleton(new PreviousSilo(options.DataFolder));
            silo.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, DeadSiloCleanup>();
            silo.UseCoordinator(new OrleansGroupOptions
            {
                ConnectionString = connectionString,
                DataSource = orleans.DataSource,
                RenewsStorage = orleans.RenewsStorage,
                Url = url?.GetLeftPart(UriPartial.Authority),
                Databases = orleans.Databases,
                ReplaceLostPeersAfter = orleans.ReplaceLostPeersAfter,
                Groups = options.Groups,
                Peers = options.Peers,
                Replica = ReplicaOptionsOf(options),
                TrustStorage = options.TrustStorage,
                WitnessFolder = options.WitnessFolder,
                Restore = restore,
            });
        });
        return builder.Build();
    }

    private async Task FollowFoundingAsync(Action<SiloHost> serve, string connectionString)
    {
        try
        {
            await _groups.Founded;
            serve(this);
        }
        catch (OperationCanceledException)
        {
            // The silo is stopping.
        }
        catch (Exception e)
        {
            _failed.TrySetException(ToStartupException(e, connectionString) ?? e);
        }
    }

    private void SiloStopped()
    {
        if (!_isStopping)
            _failed.TrySetException(new StartupException(ExitCode.GroupNotStarted, "The Orleans silo stopped unexpectedly. See the log for the cause."));
    }
}
