using System.ComponentModel.DataAnnotations;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Fences.Npgsql;
using Coordinator.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;

namespace Coordinator.Tests.Client;

/// <summary>Examples for hosted applications.</summary>
internal static partial class PageExamples
{
    internal static async Task ServicesAsync(WebApplicationBuilder builder, WebApplication app)
    {
        builder.Services.AddCoordinatorClient(builder.Configuration.GetSection("Coordinator"));
        builder.Services.AddLeaderService<Reports>("orders/reports");
        builder.Services.AddHealthChecks().AddCoordinator();

        app.MapHealthChecks("/health/ready", new() { Predicate = check => check.Tags.Contains("ready") });
        app.MapHealthChecks("/health/live", new() { Predicate = check => check.Tags.Contains("live") });

        builder.Services.AddCoordinatorClient(options => options.Endpoints.Add("http://127.0.0.1:7400"));
        builder.Services.AddKeyedCoordinatorClient("archive", options => options.Endpoints.Add("http://127.0.0.1:7500"));

        builder.Services.AddLeaderService<Reports>("orders/imports", options => options.Leaders = 3);

        app.MapGet("/leader", (LeaderService<Reports> reports) => reports.IsLeading);

        await foreach (IReadOnlyList<Leader> leaders in app.Services.GetRequiredService<LeaderService<Reports>>().ObserveAsync())
            Console.WriteLine(leaders is [var leader, ..] ? leader.Value : "nobody leads");
    }

    internal static void FencedRequest(WebApplication app)
    {
        app.MapPost("/orders/{id:int}/ship", async (int id, CoordinatorClient client, NpgsqlDataSource database) =>
        {
            await using LockHandle held = await client.Locks.AcquireAsync($"orders/{id}", TimeSpan.FromSeconds(10));
            try
            {
                await held.RunAsync(async lost =>
                {
                    await CallCarrierAsync(id, lost);
                    await using NpgsqlConnection connection = await database.OpenConnectionAsync(lost);
                    await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync(lost);
                    await connection.AssertFenceAsync(held, transaction, lost);
                    await ShipAsync(id, connection, transaction);
                    await transaction.CommitAsync(CancellationToken.None);    // Not canceled, so the outcome is known.
                });
                return Results.Ok();
            }
            catch (LockLostException)
            {
                return Results.Conflict($"Somebody else has order {id} by now.");
            }
        });

        static Task CallCarrierAsync(int id, CancellationToken lost) => Task.Delay(id, lost);

        static async Task ShipAsync(int id, NpgsqlConnection connection, NpgsqlTransaction transaction)
        {
            await using NpgsqlCommand ship =
                new("UPDATE orders SET state = 'shipped' WHERE id = $1", connection, transaction) { Parameters = { new() { Value = id } } };
            await ship.ExecuteNonQueryAsync();
        }
    }

    internal static async Task AppSettingsAsync(WebApplicationBuilder builder, CoordinatorClient client)
    {
        builder.Configuration.AddCoordinator("app/");
        builder.Services.AddOptions<ShopOptions>().BindConfiguration("Shop").ValidateDataAnnotations();

        builder.Configuration.AddCoordinator("app/", options =>
        {
            options.CopyFile = "/var/lib/shop/settings.json";
        });

        IReadOnlyList<Setting> settings = SettingsFile.Read("appsettings.Production.json");
        ImportResult result = await client.Configuration.ImportAsync("app/", settings);
        Console.WriteLine($"{result.Written.Count} written, {result.Unchanged} as they were");

        IReadOnlyList<Setting> exported = await client.Configuration.ExportAsync("app/");
        File.WriteAllText("shop.env", SettingsFile.Format(exported, SettingsFormat.Env));
    }

    internal static async Task ReleasesAsync(CoordinatorClient client)
    {
        IReadOnlyList<Setting> changes = SettingsFile.Read("new.json");
        SettingsRelease release = await client.Configuration.ReleaseAsync("app/", changes, first: "canary");
        await release.WaitUntilAdoptedAsync();    // All canaries have adopted it and been healthy for 5 s.
        await release.PublishAsync();             // Or DropAsync().
    }

    internal sealed class Reports(ReportStore store) : LeaderBackgroundService
    {
        protected override async Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken)
        {
            while (true)
            {
                await store.WriteAsync(leadership.FencingToken, stoppingToken);
                await Task.Delay(TimeSpan.FromMinutes(1), stoppingToken);
            }
        }
    }

    internal abstract class ReportStore
    {
        public abstract Task WriteAsync(long fencingToken, CancellationToken cancellationToken);
    }

    private sealed class ShopOptions
    {
        [Required]
        public string Currency { get; set; } = "EUR";
    }
}
