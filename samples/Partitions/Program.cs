using Coordinator.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using MultiTenant;

// Start a Coordinator server and several instances of this program. The instances share the tenants evenly. Stop or
// kill an instance, and the others take over its tenants. To see the owners and the billing runs:
//   coordctl partition show samples/tenants
//   coordctl jobs samples/billing/
// With --Data FOLDER, FOLDER/tenants.txt lists the tenants, and FOLDER/databases/TENANT stands in for each database.
// With --ConnectionStrings:tenants, the work is also recorded in a PostgreSQL table:
//   CREATE TABLE activities (tenant text, activity text, token bigint);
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
