using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

/// <summary>An in-process silo without a database, which has only the registrations that its test adds.</summary>
internal sealed class LocalSiloHost(IHost host) : IAsyncDisposable
{
    private Task? _stopping;

    public IGrainFactory Grains => Get<IGrainFactory>();

    public ILocalSiloDetails Details => Get<ILocalSiloDetails>();

    /// <param name="primary">The first silo of the cluster to join, which must stop last.</param>
    public static async Task<LocalSiloHost> StartAsync(Action<ISiloBuilder> configure, LocalSiloHost? primary = null)
    {
        IPEndPoint? seed = primary?.Details.SiloAddress.Endpoint;
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(silo => configure(silo
            .UseSmallCaches()
            .UseLocalhostClustering(FreePort.Find(), FreePort.Find(), seed)
            .Configure<ClusterMembershipOptions>(membership => membership.LivenessEnabled = false)
            .AddMemoryGrainStorageAsDefault()));
        IHost host = builder.Build();
        try
        {
            await host.StartAsync();
            return new(host);
        }
        catch
        {
            await ((IAsyncDisposable)host).DisposeAsync();
            throw;
        }
    }

    public T Get<T>() where T : notnull => host.Services.GetRequiredService<T>();

    public Task StopAsync() => _stopping ??= host.StopAsync();

    /// <summary>Stops the silo without giving it time to deactivate its grains.</summary>
    public Task KillAsync() => _stopping ??= host.StopAsync(new CancellationToken(canceled: true)).ContinueWith(stop => stop.Exception, TaskScheduler.Default);

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
    }
}
