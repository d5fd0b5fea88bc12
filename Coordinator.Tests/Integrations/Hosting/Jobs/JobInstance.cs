using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Coordinator.Tests.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>An application instance with jobs, on its own simulated machine in a test cluster.</summary>
internal sealed class JobInstance : IAsyncDisposable
{
    private readonly TestCluster _cluster;
    private readonly IHost _host;
    private bool _isDisposed;

    private JobInstance(TestCluster cluster, IHost host, RecordedLog log) => (_cluster, _host, Log) = (cluster, host, log);

    public RecordedLog Log { get; }

    public CoordinatorClient Client => _host.Services.GetRequiredService<CoordinatorClient>();

    public IServiceProvider Services => _host.Services;

    /// <summary>Starts an application instance.</summary>
    /// <param name="ahead">How far the instance's clock is ahead of the cluster's clock.</param>
    public static async Task<JobInstance> StartAsync(
        TestCluster cluster, string name, Action<IServiceCollection> configure, TimeSpan ahead = default, TimeSpan? ttl = null)
    {
        RecordedLog log = new();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddCoordinatorClient(options =>
        {
            cluster.Connect(options);
            options.ClientName = name;
            options.SessionTtl = ttl ?? options.SessionTtl;
        });
        builder.Services.AddSingleton(services => cluster.TimeOf(services.GetRequiredService<CoordinatorClient>(), ahead));
        builder.Services.AddSingleton<ILoggerFactory>(log);
        builder.Services.AddHealthChecks().AddCoordinatorJobs();
        configure(builder.Services);
        JobInstance instance = new(cluster, builder.Build(), log);
        await instance._host.StartAsync();
        await cluster.AdvanceAsync(TimeSpan.Zero);
        return instance;
    }

    /// <summary>Stops the hosted services, as SIGTERM does.</summary>
    public Task StopAsync(CancellationToken timeIsUp = default) => _host.StopAsync(timeIsUp);

    /// <summary>Simulates SIGKILL. The cluster is not notified, and running jobs are not awaited.</summary>
    public async Task KillAsync()
    {
        _isDisposed = true;
        _cluster.Disconnect(Client);
        await _host.StopAsync(new CancellationToken(canceled: true));
        await ((IAsyncDisposable)_host).DisposeAsync();
    }

    /// <summary>Stops and disposes the host, as a graceful process exit does.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_isDisposed)
            return;
        _isDisposed = true;
        await _host.StopAsync();
        await ((IAsyncDisposable)_host).DisposeAsync();
    }
}
