using Coordinator.Client;
using Coordinator.Configuration.Provider;
using Coordinator.Replica.State;
using Coordinator.Server.Instances;
using Coordinator.Server.Instances.Environments;
using Coordinator.Server.Instances.Tools;
using Coordinator.Silo.Http;
using Coordinator.Transport.Channels;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Npgsql;

namespace Coordinator.InApplication;

/// <summary>
/// Provides Coordinator settings to the application's configuration. Before the application's host is built, the
/// settings are read directly from the database. They then come from the primary instance while this instance joins,
/// and from this instance's silo afterward.
/// </summary>
/// <param name="read">Returns the options that are known without the application's services.</param>
/// <param name="services">The application's service collection, before the service provider is built.</param>
internal sealed class InApplicationSettingsSource(
    Func<InstanceOptions> read, IServiceCollection services, IConfiguration configuration, IHostEnvironment? environment)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private readonly TaskCompletionSource<InstanceAvailabilityTracker> _running = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The sources of a starting application share one read of the database, without keeping the state in memory.
    private readonly WeakReference<ReadOnlyStateGateway[]> _stored = new(null!);
    private volatile HttpInterfaceOptions _interfaces = new();

    /// <summary>Whether the peers run in the application's own Orleans silos.</summary>
    public bool IsInApplicationSilo { get; init; }

    /// <summary>Returns the connection strings of the peers' own databases, if the peers do not share one.</summary>
    public Func<IEnumerable<string>> ReadPeerDatabases { get; init; } = () => [];

    public bool IsResettable => environment.IsDevelopmentOrTest();

    public bool IsDevelopment => environment?.IsDevelopment() == true;

    public InApplicationClusterAccessor Service => new("the application's database", Prepare, ReadStoredAsync, OpenAsync, _running.Task, JoinBrieflyAsync)
    {
        IsResettable = IsResettable,
        HasSeveralPeers = IsInApplicationSilo,
        NeedsHostServices = IsInApplicationSilo,
        SecretKeys = () => _interfaces.Secrets.Keys,
        OpenWhileJoining = (_, maxStall, stalled, aborted) =>
            _running.Task.WaitAsync(aborted).GetAwaiter().GetResult().OpenWhileJoining(maxStall, stalled, aborted),
    };

    public InstanceEnvironment ReadEnvironment(IConfiguration current) => new CoordinatorSectionBinder(current).ReadEnvironment(environment);

    public void Follow(InstanceAvailabilityTracker availability) => _running.TrySetResult(availability);

    /// <summary>
    /// Validates the options and gets the encryption keys for stored secret values. The service provider does not exist
    /// yet. This method therefore applies only the <c>Configure</c> delegates that are already registered and need no
    /// services.
    /// </summary>
    private void Prepare()
    {
        read();
        HttpInterfaceOptions interfaces = new OptionsFactory<HttpInterfaceOptions>(
            Instances<IConfigureOptions<HttpInterfaceOptions>>(), Instances<IPostConfigureOptions<HttpInterfaceOptions>>()).Create(Options.DefaultName);
        interfaces.Secrets.Bind(configuration);
        _interfaces = interfaces;
    }

    private IEnumerable<T> Instances<T>() =>
        services.Where(service => service.ServiceType == typeof(T)).Select(service => service.ImplementationInstance).OfType<T>();

    private async Task<Func<IMessageChannel>> ReadStoredAsync(TimeSpan timeout)
    {
        if (_running.Task.IsCompleted || !_stored.TryGetTarget(out ReadOnlyStateGateway[]? groups))
        {
            Task warmUp = SettingsReadJitWarmUp.RunAsync();
            groups = [.. (await ReadWithRetriesAsync(timeout)).Select(state => new ReadOnlyStateGateway(state))];
            _stored.SetTarget(groups);
            await warmUp;
        }
        return () => InProcessConnection.Open(groups, _interfaces, groups[0].ClusterId, NullLogger.Instance, CancellationToken.None);
    }

    private async Task<CoordinationState[]> ReadWithRetriesAsync(TimeSpan timeout)
    {
        using EnvironmentPolicy policy = new(ReadEnvironment(configuration));
        using CancellationTokenSource connecting = new(timeout);
        Exception? cause = null;
        do
        {
            // An attempt that has already waited, such as for a test's reset, is repeated immediately.
            Task nextAttempt = Task.Delay(RetryDelay, connecting.Token);
            try
            {
                // The code that runs before the host starts must not see the settings of another environment.
                await policy.CheckAsync(InstanceDatabase.Of(read(), IsResettable), connecting.Token);
                InstanceDatabase[] databases =
                [
                    .. ReadPeerDatabases().Select(peer => new InstanceOptions { ConnectionString = peer }).DefaultIfEmpty(read())
                        .Select(options => InstanceDatabase.Of(options, IsResettable)),
                ];
                return await StoredStateReader.ReadGroupsAsync(databases, timeout, connecting.Token);
            }
            // The caller handles every other failure like an outage, so that a cache file can replace the database.
            catch (Exception e) when (e is not InstanceRejectedException)
            {
                cause = e is OperationCanceledException ? cause : e;
            }
            await nextAttempt.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (!connecting.IsCancellationRequested);
        throw new TimeoutException(
            cause is null or NpgsqlException { InnerException: TimeoutException } ? "The database did not respond." : $"{cause.Message.TrimEnd('.')}.", cause);
    }

    private async Task<IMessageChannel> OpenAsync(CancellationToken cancellationToken) =>
        await (await _running.Task.WaitAsync(cancellationToken)).OpenSocketAsync(cancellationToken);

    private async Task JoinBrieflyAsync(Func<CoordinatorClient, Task> use, CancellationToken cancellationToken)
    {
        if (IsInApplicationSilo)
            throw new InvalidOperationException("Its Orleans silo is not running. Drop the rollout in the console or with coordctl.");
        InstanceOptions options = read();
        InstanceLifecycleDriver lifecycle = new(IsResettable, TimeProvider.System, NullLogger.Instance);
        InstanceAvailabilityTracker availability = new(lifecycle, NullLogger.Instance);
        using CancellationTokenSource leaving = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using InstanceSiloRunner runner = new(
            options, ReadEnvironment(configuration), _interfaces, TimeSpan.MaxValue, InstanceDatabase.Of(options, IsResettable), lifecycle,
            availability, NullLoggerFactory.Instance, leaving.Token);
        Task running = RunAsync();
        try
        {
            // The client's timeouts begin only when the host serves.
            await await Task.WhenAny(running, lifecycle.Settled);
            CoordinatorClientOptions connection = new();
            InApplicationClusterAccessor.Connect(connection, availability.OpenSocketAsync);
            await using CoordinatorClient client = new(connection);
            await use(client);
        }
        finally
        {
            await leaving.CancelAsync();
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task RunAsync()
        {
            while (true)
                await runner.RunAttemptAsync();
        }
    }
}
