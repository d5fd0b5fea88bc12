using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Runtime;

namespace OrleansShop;

/// <summary>Opens the door that belongs to this silo's port.</summary>
internal sealed class DoorOpener(IGrainFactory grains, ILocalSiloDetails silo) : BackgroundService
{
    protected override Task ExecuteAsync(CancellationToken stoppingToken) => grains.GetGrain<IDoorGrain>(silo.SiloAddress.Endpoint.Port).OpenAsync();
}
