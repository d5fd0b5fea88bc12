using Coordinator.Grains.Orleans;
using Coordinator.InApplication;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances;
using Coordinator.Server.Orleans;
using Coordinator.Silo.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Npgsql;
using Orleans.Runtime;

namespace Coordinator.Hosting.Orleans;

/// <summary>
/// Connects the settings, endpoints and health checks to the groups in the application's own silo. This service starts
/// directly after Orleans, which owns the groups.
/// </summary>
internal sealed class ApplicationSiloConnector(
    IServiceProvider services, InApplicationSettingsSource settings, InstanceLifecycleDriver lifecycle, InstanceAvailabilityTracker availability)
    : IHostedLifecycleService
{
    private Task _following = Task.CompletedTask;

    private InstanceDatabase Database =>
        field ??= InstanceDatabase.Of(OrleansGroupOptionsReader.DatabaseOf(services.GetRequiredService<OrleansGroupOptions>()));

    /// <summary>Creates a missing database before Orleans uses it.</summary>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        try
        {
            await OrleansTables.InstallAsync(OrleansTables.SourceOf(services), cancellationToken, InApplicationRegistration.LogOf(services));
        }
        catch (Exception e) when (InstanceDatabase.IsMissing(e))
        {
            await Database.CreateAsync(settings.IsResettable, cancellationToken);
        }
        catch (PostgresException e) when (Database.Explain(e) is var explained && explained != e)
        {
            throw explained;
        }
    }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        OrleansGroupsHost host = new(services);
        RunningSiloHost running = new(
            host, host.Bootstrapped, services.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value,
            services.GetRequiredService<ILocalSiloDetails>().SiloAddress.Endpoint.Address, services.GetRequiredService<SiloStoppingSignal>().Token);
        Database.Tables = OrleansTables.SourceOf(services);
        lifecycle.Apply((machine, now) => machine.OnStarting(now));
        running.Ending.Register(() => lifecycle.Apply((machine, _) => machine.OnStopped()));
        _following = Task.WhenAll(
            availability.FollowAsync(running, Database), CoordctlConnectionAcceptor.PollAsync(Database, running, InApplicationRegistration.LogOf(services)));
        await availability.WaitForStartAsync(cancellationToken);
        settings.Follow(availability);
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // Orleans skips the signal that ends the task if the shutdown times out.
    public Task StoppedAsync(CancellationToken cancellationToken) => availability.Running is null ? _following : Task.CompletedTask;
}
