using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Configuration.Provider;
using Coordinator.Server.Instances;
using Coordinator.Silo.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Coordinator.InApplication;

/// <summary>
/// Provides Coordinator settings to the application's configuration. Before the application's host is built, the
/// settings are read directly from the database. Once this instance's silo is running, they are read from the silo.
/// </summary>
/// <param name="read">Returns the options that are known without the application's services.</param>
/// <param name="services">The application's service collection, before the service provider is built.</param>
internal sealed class InstanceSettings(Func<InstanceOptions> read, IServiceCollection services, IHostEnvironment? environment)
{
    private readonly TaskCompletionSource<ILocalSilo> _running = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The sources of a starting application share one read of the database, without keeping the state in memory.
    private readonly WeakReference<StoredStateGateway[]> _stored = new(null!);
    private volatile HttpInterfaceOptions _interfaces = new();

    /// <summary>Whether the peers run in the application's own Orleans silos.</summary>
    public bool IsInApplicationSilo { get; init; }

    /// <summary>Returns the connection strings of the peers' own databases, if the peers do not share one.</summary>
    public Func<IEnumerable<string>> ReadPeerDatabases { get; init; } = () => [];

    public bool IsResettable => environment.IsDevelopmentOrTest();

    public InApplicationCluster Service => new("the application's database", Prepare, OpenStoredAsync, OpenAsync, _running.Task, JoinBrieflyAsync)
    {
        IsResettable = IsResettable,
        HasSeveralPeers = IsInApplicationSilo,
    };

    public void Follow(ILocalSilo silo) => _running.TrySetResult(silo);

    /// <summary>
    /// Validates the options and gets the encryption keys for stored secret values. The service provider does not exist
    /// yet. This method therefore applies only the <c>Configure</c> delegates that are already registered and need no
    /// services.
    /// </summary>
    private void Prepare()
    {
        read();
        _interfaces = new OptionsFactory<HttpInterfaceOptions>(
            Instances<IConfigureOptions<HttpInterfaceOptions>>(), Instances<IPostConfigureOptions<HttpInterfaceOptions>>()).Create(Options.DefaultName);
    }

    private IEnumerable<T> Instances<T>() =>
        services.Where(service => service.ServiceType == typeof(T)).Select(service => service.ImplementationInstance).OfType<T>();

    private async Task<IMessageChannel> OpenStoredAsync(CancellationToken cancellationToken)
    {
        if (_running.Task.IsCompleted || !_stored.TryGetTarget(out StoredStateGateway[]? groups))
        {
            InstanceDatabase[] databases =
                [.. ReadPeerDatabases().Select(peer => new InstanceOptions { ConnectionString = peer }).DefaultIfEmpty(read()).Select(InstanceDatabase.Of)];
            groups = [.. (await StoredStateReader.ReadGroupsAsync(databases, cancellationToken)).Select(state => new StoredStateGateway(state))];
            _stored.SetTarget(groups);
        }
        return InProcessConnection.Open(groups, _interfaces, groups[0].ClusterId, NullLogger.Instance, CancellationToken.None);
    }

    private async Task<IMessageChannel> OpenAsync(CancellationToken cancellationToken) =>
        await (await _running.Task.WaitAsync(cancellationToken)).OpenSocketAsync(cancellationToken);

    private async Task JoinBrieflyAsync(Func<CoordinatorClient, Task> use, CancellationToken cancellationToken)
    {
        if (IsInApplicationSilo)
            throw new InvalidOperationException("Its Orleans silo is not running. Drop the rollout in the console or with coordctl.");
        InstanceOptions options = read();
        await new InstanceSiloRunner(
            options, _interfaces, InstanceDatabase.Of(options), IsResettable, NullLoggerFactory.Instance, ServeAsync, _ => { }, cancellationToken).RunAsync();

        async Task ServeAsync(RunningHost running, CancellationTokenSource ending)
        {
            Guid cluster = await running.Bootstrapped.WaitAsync(ending.Token);
            CoordinatorClientOptions connection = new();
            InApplicationCluster.Connect(
                connection, _ => Task.FromResult(InProcessConnection.Open(running.Host.Groups, _interfaces, cluster, NullLogger.Instance, running.Ending)));
            await using CoordinatorClient client = new(connection);
            await use(client);
        }
    }
}
