using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Hosting;

// Start several instances of this program. Only one of them counts. Stop that instance with Ctrl-C or kill -9, and
// another instance takes over.
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
builder.Services.AddCoordinatorClient(builder.Configuration.GetSection("Coordinator"));
builder.Services.AddLeaderService<Counter>("samples/counter");
await builder.Build().RunAsync();

internal sealed class Counter : LeaderBackgroundService
{
    protected override async Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken)
    {
        for (int count = 1; ; count++)
        {
            Console.WriteLine($"{count}, with token {leadership.FencingToken}");
            await Task.Delay(TimeSpan.FromSeconds(1), stoppingToken);
        }
    }
}
