using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;

namespace Coordinator.Tests.Client;

/// <summary>Examples for applications that host Coordinator in-process.</summary>
internal static partial class PageExamples
{
    internal static void InApplication(string[] args)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddCoordinator("shop"); // The name of a connection string.
        builder.Services.AddLeaderService<Cleaner>("shop/cleaner");
        WebApplication app = builder.Build();

        app.MapGet("/ship/{order}", async (string order, CoordinatorClient coordinator) =>
        {
            await using LockHandle held = await coordinator.Locks.AcquireAsync($"orders/{order}", TimeSpan.FromSeconds(10));
            await Task.Delay(2000, held.LostToken); // Your work, exclusive across all instances.
            return $"Order {order} is shipped, with token {held.FencingToken}.";
        });

        app.Run();

        builder.AddCoordinator("shop", options => options.Port = 17400);
        builder.AddCoordinator("shop", options => options.Connections = InstanceConnections.ThroughDatabase); // Requires using Coordinator.InApplication.
        app.MapCoordinator().RequireAuthorization("operator"); // A policy that your application defines.

        builder.Configuration.AddCoordinator("app/"); // Call after builder.AddCoordinator. Requires using Coordinator.Configuration.

        NpgsqlDataSource dataSource = NpgsqlDataSource.Create("");
        builder.AddCoordinator(dataSource);
        builder.AddCoordinator(services => services.GetRequiredService<NpgsqlDataSource>()); // A registered data source.

        builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = TimeSpan.FromMinutes(3));
    }

    internal sealed class Cleaner : LeaderBackgroundService
    {
        protected override async Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken)
        {
            while (true)
            {
                Console.WriteLine("This instance cleans up."); // Only the leader runs this.
                await Task.Delay(5000, stoppingToken);
            }
        }
    }
}
