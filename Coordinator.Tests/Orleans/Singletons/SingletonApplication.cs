using Coordinator.Hosting;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Links;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans.Singletons;

/// <summary>
/// The silos of one application. Each silo reaches a separate Coordinator through its own relay. The first silo holds
/// the membership table, so it runs until the application is disposed.
/// </summary>
internal sealed class SingletonApplication(InProcessGroupFixture coordinator, string service, TimeSpan sessionTtl, Action<ISiloBuilder> configure)
    : IAsyncDisposable
{
    private readonly List<RelayedSilo> _silos = [];

    public SingletonWorkLog Work { get; } = new();

    public IReadOnlyList<RelayedSilo> Silos => _silos;

    public async Task<RelayedSilo> JoinAsync(bool isConnected = true)
    {
        LinkRelay relay = coordinator.Relay();
        if (!isConnected)
            relay.StopResponding();

        LocalSiloHost host = await LocalSiloHost.StartAsync(silo => Configure(silo, relay), _silos.FirstOrDefault()?.Host);
        _silos.Add(new RelayedSilo(host, relay));
        return _silos[^1];
    }

    public async Task StopAsync(RelayedSilo silo)
    {
        _silos.Remove(silo);
        await silo.Host.DisposeAsync();
        await silo.Relay.DisposeAsync();
    }

    /// <summary>Ends a silo without letting it release a lock, and declares it dead.</summary>
    public async Task KillAsync(RelayedSilo silo)
    {
        silo.Relay.Target = null;
        silo.Relay.Cut();
        await silo.Host.KillAsync();
        await _silos[0].Host.Get<IClusterMembershipService>().TryKill(silo.Address);
        await StopAsync(silo);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (RelayedSilo silo in _silos)
            silo.Relay.Speak();
        while (_silos.Count > 0)
            await StopAsync(_silos[^1]);
    }

    private void Configure(ISiloBuilder silo, LinkRelay relay)
    {
        silo.UseCoordinatorClient().Configure<ClusterOptions>(cluster => cluster.ServiceId = service);
        silo.Services.AddSingleton(Work).AddHealthChecks().AddCoordinator();
        silo.Services.AddCoordinatorClient(options =>
        {
            options.Endpoints.Add(InProcessGroupFixture.AddressOf(relay));
            options.SessionTtl = sessionTtl;
        });
        configure(silo);
    }
}

internal sealed record RelayedSilo(LocalSiloHost Host, LinkRelay Relay)
{
    public SiloAddress Address { get; } = Host.Details.SiloAddress;

    public async Task<HealthReportEntry> CheckHealthAsync() =>
        (await Host.Get<HealthCheckService>().CheckHealthAsync(check => check.Tags.Contains("leaders"))).Entries["coordinator-leaders"];
}
