using Coordinator.InApplication;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>
/// A web application with one page that uses no lock. It prints its address when its host has started, and stops at the
/// end of its standard input.
/// </summary>
internal static class FirstResponseBenchmarkApp
{
    public const string Command = "first-response-application";

    /// <param name="args">
    /// <see cref="FootprintBenchmarkApp.DistributedLock"/> or a value of <see cref="InstanceConnections"/>, the
    /// connection string, and then configuration values in the format of a command line.
    /// </param>
    public static async Task<int> RunAsync(string[] args)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args[2..]);
        builder.Logging.ClearProviders();
        builder.Configuration["urls"] = "http://127.0.0.1:0";
        builder.Configuration["ConnectionStrings:shop"] = args[1];
        // DistributedLock does nothing before the first lock.
        if (args[0] != FootprintBenchmarkApp.DistributedLock)
            AddCoordinator(builder, args[0]);

        await using WebApplication app = builder.Build();
        app.MapGet("/", () => "Hello");
        await app.StartAsync();
        Console.WriteLine(app.Urls.Single());

        await Console.In.ReadToEndAsync();
        await app.StopAsync();
        return 0;
    }

    private static void AddCoordinator(WebApplicationBuilder builder, string mode)
    {
        FootprintBenchmarkApp.AddCoordinator(builder, Enum.Parse<InstanceConnections>(mode));
        if (builder.Configuration[FootprintBenchmarkApp.LiveSettings] == bool.TrueString)
            FootprintBenchmarkApp.AddLiveSettings(builder);
    }
}
