using Coordinator.Hosting;
using Coordinator.Testing;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using MultiTenant;
using Npgsql;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests the billing job of <c>samples/Partitions</c> with the test kit and a real database.</summary>
[Trait("Category", "Slow")]
public sealed class MultiTenantSampleTests(PostgresServer server) : IClassFixture<PostgresServer>
{
    [Fact]
    public async Task A_skipped_month_bills_every_tenant_every_day()
    {
        string connectionString = server.ConnectionString(await server.CreateDatabaseAsync());
        await using NpgsqlDataSource database = NpgsqlDataSource.Create(connectionString);
        await using NpgsqlCommand create = database.CreateCommand("CREATE TABLE activities (tenant text, activity text, token bigint)");
        await create.ExecuteNonQueryAsync();
        IConfiguration settings = new ConfigurationBuilder().AddInMemoryCollection([new("ConnectionStrings:tenants", connectionString)]).Build();
        await using TestCluster cluster = new(new TestClusterOptions { InactivityTimeout = TimeSpan.FromMinutes(1) });
        await using JobInstance one = await StartAsync("one"), two = await StartAsync("two");

        await cluster.SkipAsync(TimeSpan.FromDays(30));

        await using NpgsqlCommand count = database.CreateCommand("SELECT array(SELECT count(*) FROM activities GROUP BY tenant)");
        Assert.Equal(Enumerable.Repeat(30L, 6), (long[])(await count.ExecuteScalarAsync())!);

        Task<JobInstance> StartAsync(string name) => JobInstance.StartAsync(cluster, name, services => services
            .AddSingleton(settings).AddScoped<TenantDatabase>()
            .AddScheduledJob<TenantBilling>("samples/billing", job =>
            {
                (job.Schedule, job.PartitionRefreshInterval) = ("0 2 * * *", TimeSpan.FromDays(1));
                job.UsePartitionSource<TenantList>();
            }));
    }
}
