using System.Net;
using Coordinator.Client.Orleans;
using Coordinator.Configuration;
using Coordinator.Grains.Orleans;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using OrleansShop;

// Set ConnectionStrings__shop to an existing database. Then start three silos and a client, each in its own terminal:
//   dotnet run -- --port 11111
//   dotnet run -- --port 11112
//   dotnet run -- --port 11113
//   dotnet run
// Kill or restart any silo. The till keeps its lock and its total, the sales continue, and one clock ticks.
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);

// Any clustering and storage providers work. This sample shares the Orleans tables that Coordinator creates.
string tables = OrleansTables.ConnectionString(
    builder.Configuration.GetConnectionString("shop") ?? throw new InvalidOperationException("Set ConnectionStrings__shop to a PostgreSQL database."));

if (builder.Configuration.GetValue<int?>("port") is { } port)
{
    builder.UseOrleans(silo => silo
        .ConfigureEndpoints(IPAddress.Loopback, port, gatewayPort: port + 100)
        .UseAdoNetClustering(options => (options.Invariant, options.ConnectionString) = (OrleansTables.Invariant, tables))
        .AddAdoNetGrainStorageAsDefault(options => (options.Invariant, options.ConnectionString) = (OrleansTables.Invariant, tables))
        .UseCoordinatorMembership()
        .Configure<GrainCollectionOptions>(builder.Configuration.GetSection("Collection"))
        .AddSingletonGrain<IClockGrain>("main")
        .UseCoordinator("shop"));
    builder.Services.AddHostedService<DoorOpener>();
    builder.Configuration.AddCoordinator("app/");
}
else
{
    builder.UseOrleansClient(client => client
        .UseAdoNetClustering(options => (options.Invariant, options.ConnectionString) = (OrleansTables.Invariant, tables))
        .UseCoordinator());
    builder.Services.AddHostedService<Cashier>();
}
builder.Services.AddHostedService<Shoppers>();
await builder.Build().RunAsync();
