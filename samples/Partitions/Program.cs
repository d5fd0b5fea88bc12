using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Hosting;

// Start a Coordinator server and several instances of this program. The instances share the tenants evenly. Stop or
// kill an instance, and the others take over its tenants. To see the owners:
//   coordctl partition show samples/tenants
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
builder.Services.AddCoordinatorClient(builder.Configuration.GetSection("Coordinator"));
builder.Services.AddPartitionedService<TenantSync>("samples/tenants", options => options.UsePartitionSource<TenantList>());
await builder.Build().RunAsync();

internal sealed class TenantList : IPartitionSource
{
    // A real application queries its database here.
    public Task<IReadOnlyCollection<string>> GetPartitionsAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyCollection<string>>(["adatum", "contoso", "fabrikam", "litware", "northwind", "tailspin"]);
}

internal sealed class TenantSync : PartitionedService
{
    protected override async Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken)
    {
        while (true)
        {
            Console.WriteLine($"Synchronizing {partition.Name} with token {partition.FencingToken}");
            await Task.Delay(TimeSpan.FromSeconds(5), stoppingToken);
        }
    }
}
