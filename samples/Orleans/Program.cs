using System.Net;
using Coordinator.Client;
using Coordinator.Providers.Orleans;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;

// Start a Coordinator server, and then start this program in several terminals, each with its own port:
//   dotnet run
//   dotnet run -- --port 11112
//   dotnet run -- --port 11113
// All silos sell tickets through one grain. Stop the silo that hosts the grain with Ctrl-C or kill -9, and the grain
// continues in another silo.
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
int port = builder.Configuration.GetValue("port", 11111);
string coordinator = builder.Configuration["address"] ?? "http://127.0.0.1:7400";
builder.UseOrleans(silo => silo
    .ConfigureEndpoints(IPAddress.Loopback, port, gatewayPort: port + 1000)
    .UseCoordinatorClustering(options => options.Client.Endpoints.Add(coordinator))
    .UseCoordinatorGrainDirectory());
builder.Services.AddHostedService<Buyer>();
await builder.Build().RunAsync();

internal interface IBoxOffice : IGrainWithStringKey
{
    Task<string> SellAsync();
}

internal sealed class BoxOffice(CoordinatorClient coordinator, ILocalSiloDetails silo) : Grain, IBoxOffice
{
    public async Task<string> SellAsync()
    {
        // While cluster membership is changing, Orleans can activate this grain twice. The lock lets only one
        // activation sell at a time. If a holder is paused for too long and loses the lock, the version check rejects
        // its write, because the next holder has already written a newer version.
        await using LockHandle held = await coordinator.Locks.AcquireAsync("samples/tickets", TimeSpan.FromSeconds(10));
        ConfigEntry? sold = await coordinator.Configuration.GetAsync("samples/tickets");
        int number = (sold?.GetJson<int>() ?? 0) + 1;
        await coordinator.Configuration.PutJsonAsync("samples/tickets", number, new() { ExpectedVersion = sold?.Version ?? 0 });
        return $"ticket {number}, sold by {silo.SiloAddress}";
    }
}

internal sealed class Buyer(IGrainFactory grains) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), stoppingToken);
            try
            {
                Console.WriteLine(await grains.GetGrain<IBoxOffice>("opera").SellAsync());
            }
            catch (Exception e) when (e is not OperationCanceledException)
            {
                Console.WriteLine($"No ticket was sold: {e.Message}");
            }
        }
    }
}
