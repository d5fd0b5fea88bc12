using System.Net;
using Coordinator.Client;
using Coordinator.Tests.Orleans;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Tests.Integrations.OrleansProviders;

/// <summary>
/// An application's silo or Orleans client. The application stores its cluster membership, reminders and grain
/// directory in Coordinator.
/// </summary>
internal sealed class OrleansApplication : IAsyncDisposable
{
    private readonly IHost _host;

    private OrleansApplication(IHost host) => _host = host;

    public IGrainFactory Grains => Get<IGrainFactory>();

    public SiloAddress Address => Get<ILocalSiloDetails>().SiloAddress;

    /// <summary>This silo's view of the cluster membership, including itself.</summary>
    public ClusterMembershipSnapshot Members => Get<IClusterMembershipService>().CurrentSnapshot;

    public T Get<T>() where T : notnull => _host.Services.GetRequiredService<T>();

    public static async Task<OrleansApplication> StartSiloAsync(
        string coordinator, string name, Action<IServiceCollection>? configure = null)
    {
        HostApplicationBuilder builder = BuilderOf(coordinator, name);
        builder.Configuration.AddInMemoryCollection(
        [
            new("Orleans:Clustering:RequestTimeout", "2s"),
            new("Orleans:Reminders:ProviderType", "Coordinator"),
            new("Orleans:GrainDirectory:Default:ProviderType", "Coordinator"),
        ]);
        builder.UseOrleans(silo =>
        {
            silo.UseSmallCaches().ConfigureEndpoints(IPAddress.Loopback, FreePort.Find(), FreePort.Find());
            silo.Configure<ClusterMembershipOptions>(membership => membership.TableRefreshTimeout = TimeSpan.FromMilliseconds(500));
            silo.Configure<ReminderOptions>(reminders => reminders.MinimumReminderPeriod = TimeSpan.FromMilliseconds(100));
            // The default Orleans handler would terminate the test process.
            silo.Services.AddSingleton<IFatalErrorHandler, NoEnd>();
        });
        configure?.Invoke(builder.Services);
        return await StartAsync(builder);
    }

    public static async Task<OrleansApplication> StartClientAsync(string coordinator, string name)
    {
        HostApplicationBuilder builder = BuilderOf(coordinator, name);
        builder.UseOrleansClient();
        return await StartAsync(builder);
    }

    public async ValueTask DisposeAsync()
    {
        await _host.StopAsync();
        await ((IAsyncDisposable)_host).DisposeAsync();
    }

    private static HostApplicationBuilder BuilderOf(string coordinator, string name)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(
        [
            new("Orleans:ClusterId", name),
            new("Orleans:ServiceId", name),
            new("Orleans:Clustering:ProviderType", "Coordinator"),
            new("Orleans:Clustering:Endpoints", coordinator),
        ]);
        return builder;
    }

    private static async Task<OrleansApplication> StartAsync(HostApplicationBuilder builder)
    {
        IHost host = builder.Build();
        await host.StartAsync().WaitAsync(InProcessGroupFixture.WaitTimeout);
        return new OrleansApplication(host);
    }

    private sealed class NoEnd : IFatalErrorHandler
    {
        public bool IsUnexpected(Exception exception) => true;

        public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null)
        {
        }
    }
}

/// <summary>
/// A test grain that reports which silo it runs on, calls the application's Coordinator client and registers a
/// reminder.
/// </summary>
public interface IWhereaboutsGrain : IGrainWithStringKey
{
    Task<SiloAddress> WhereAsync();

    Task<long> LockAsync(string name);

    Task RemindAsync(TimeSpan period);
}

public sealed class WhereaboutsGrain(IServiceProvider services) : Grain, IWhereaboutsGrain, IRemindable
{
    public Task<SiloAddress> WhereAsync() => Task.FromResult(GrainContext.Address.SiloAddress!);

    public async Task<long> LockAsync(string name)
    {
        await using LockHandle held = await services.GetRequiredService<CoordinatorClient>().Locks.AcquireAsync(name);
        return held.FencingToken;
    }

    public Task RemindAsync(TimeSpan period) => this.RegisterOrUpdateReminder("again/and again", period, period);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        services.GetService<ReminderSignal>()?.Received.TrySetResult(reminderName);
        return Task.CompletedTask;
    }
}

/// <summary>A service through which the grain notifies the test that a reminder has fired in this silo.</summary>
public sealed class ReminderSignal
{
    public TaskCompletionSource<string> Received { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
}
