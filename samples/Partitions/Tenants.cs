using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Configuration;
using Npgsql;

namespace MultiTenant;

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
        if (settings.GetConnectionString("tenants") is { } connectionString)
        {
            await using NpgsqlConnection connection = new(connectionString);
            await connection.OpenAsync(cancellationToken);
            await using NpgsqlCommand insert = new("INSERT INTO activities VALUES ($1, $2, $3)", connection)
            {
                Parameters = { new() { Value = work.Partition }, new() { Value = activity }, new() { Value = work.FencingToken } },
            };
            await insert.ExecuteNonQueryAsync(cancellationToken);
        }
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
