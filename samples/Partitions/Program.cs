using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

// Start a Coordinator server and several instances of this program. The instances share the tenants evenly. Stop or
// kill an instance, and the others take over its tenants. To see the owners and the billing runs:
//   coordctl partition show samples/tenants
//   coordctl jobs samples/billing/
// With --Data FOLDER, FOLDER/tenants.txt lists the tenants, and FOLDER/databases/TENANT stands in for each database.
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
builder.Services.AddCoordinatorClient(builder.Configuration.GetSection("Coordinator"));
builder.Services.AddScoped<TenantDatabase>();
builder.Services.AddPartitionedService<TenantSync>(
    "samples/tenants", builder.Configuration.GetSection("Sync"), options => options.UsePartitionSource<TenantList>());
builder.Services.AddScheduledJob<TenantBilling>("samples/billing", builder.Configuration.GetSection("Billing"), job =>
{
    job.Schedule = "5s";
    job.UsePartitionSource<TenantList>();
});
await builder.Build().RunAsync();

internal sealed class TenantList(IConfiguration settings) : IPartitionSource
{
    public async Task<IReadOnlyCollection<string>> GetPartitionsAsync(CancellationToken cancellationToken) => settings["Data"] is { } folder
        ? await File.ReadAllLinesAsync(Path.Combine(folder, "tenants.txt"), cancellationToken)
        : ["adatum", "contoso", "fabrikam", "litware", "northwind", "tailspin"];
}

// A real application registers a DbContext that selects its connection string from the WorkContext in the same way.
internal sealed class TenantDatabase(WorkContext work, IConfiguration settings)
{
    public async Task WriteAsync(string activity, CancellationToken cancellationToken)
    {
        string line = $"{activity} {work.Partition} with token {work.FencingToken}";
        if (settings["Data"] is { } folder)
            await File.AppendAllLinesAsync(Path.Combine(folder, "databases", work.Partition!, activity), [line], cancellationToken);
        Console.WriteLine(line);
    }
}

internal sealed class TenantSync(TenantDatabase database) : PartitionedService
{
    protected override async Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken)
    {
        while (true)
        {
            await database.WriteAsync("Synchronizing", stoppingToken);
            await Task.Delay(TimeSpan.FromSeconds(2), stoppingToken);
        }
    }
}

internal sealed class TenantBilling(TenantDatabase database) : ScheduledJob
{
    protected override Task RunAsync(JobRun run, CancellationToken stopping) => database.WriteAsync("Billing", stopping);
}
