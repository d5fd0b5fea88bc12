using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Coordinator.Grains;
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
    : ILocalSilo, IHostedLifecycleService
{
    private volatile RunningSiloHost? _running;
    private Task _following = Task.CompletedTask;

    public SiloHost? Running => _running?.Host;

    private InstanceDatabase Database =>
        field ??= InstanceDatabase.Of(OrleansGroupOptionsReader.DatabaseOf(services.GetRequiredService<OrleansGroupOptions>()));

    public async Task<IMessageChannel> OpenSocketAsync(CancellationToken cancellationToken)
    {
        (SiloHost host, Task<Guid> bootstrapped, _, CancellationToken ending) = _running!;
        HttpInterfaceOptions interfaces = services.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value;
        return InProcessConnection.Open(
            host.Groups, interfaces, await bootstrapped.WaitAsync(cancellationToken), InApplicationRegistration.LogOf(services), ending);
    }

    /// <summary>Creates a missing database before Orleans uses it.</summary>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        try
        {
            await OrleansTables.InstallAsync(OrleansTables.SourceOf(services), cancellationToken, InApplicationRegistration.LogOf(services));
        }
        catch (Exception e) when (InstanceDatabase.IsMissing(e))
        {
            await Database.CreateAsync(cancellationToken);
        }
        catch (PostgresException e) when (Database.Explain(e) is var explained && explained != e)
        {
            throw explained;
        }
    }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        OrleansGroups groups = services.GetRequiredService<OrleansGroups>();
        ILocalSiloDetails silo = services.GetRequiredService<ILocalSiloDetails>();
        _running = new RunningSiloHost(
            new GroupsHost(groups, services.GetRequiredService<DatabaseOwnership>(), silo.Name), groups.Founded, silo.SiloAddress.Endpoint.Address,
            services.GetRequiredService<SiloStoppingSignal>().Token);
        Database.Tables = OrleansTables.SourceOf(services);
        lifecycle.Apply((machine, now) => machine.OnStarting(now));
        _running.Ending.Register(() => lifecycle.Apply((machine, _) => machine.OnStopped()));
        HttpInterfaceOptions interfaces = services.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value;
        _following = Task.WhenAll(
            availability.FollowAsync(_running, Database),
            CoordctlConnectionAcceptor.PollAsync(Database, _running, interfaces, InApplicationRegistration.LogOf(services)));
        await availability.WaitForStartAsync(cancellationToken);
        settings.Follow(this);
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // Orleans skips the signal that ends the task if the shutdown times out.
    public Task StoppedAsync(CancellationToken cancellationToken) => _running is { Ending.IsCancellationRequested: true } ? _following : Task.CompletedTask;

    private sealed class GroupsHost(OrleansGroups groups, DatabaseOwnership ownership, string name) : SiloHost
    {
        public override bool IsReady => groups.IsReady;

        public override string? StartProblem => groups.Founded.Exception?.InnerException?.Message ?? ownership.Problem;

        protected override IReadOnlyList<GroupGateway> Gateways => groups.Gateways;

        protected override Welcome? Welcome =>
            groups.Founded.IsCompletedSuccessfully ? new Welcome { ClusterId = groups.Founded.Result.ToString(), SiloId = name } : null;

        public override ValueTask DisposeAsync() => groups.DisposeAsync();
    }
}
