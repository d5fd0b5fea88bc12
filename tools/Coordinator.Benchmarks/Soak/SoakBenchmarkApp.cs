using System.Globalization;
using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Benchmarks.Soak;

/// <summary>
/// An application instance with default options that the soak benchmark runs as a child process. It reads one command
/// per line from standard input, and writes one response per command.
/// </summary>
internal static class SoakBenchmarkApp
{
    public const string Command = "soak-application";

    /// <param name="args">The deployment, followed by a connection string or the servers' addresses.</param>
    public static async Task<int> RunAsync(string[] args)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.SetMinimumLevel(LogLevel.Error).AddConsole(options => options.LogToStandardErrorThreshold = LogLevel.Error);
        if (args[0] == SoakDeployment.Servers)
        {
            builder.Services.AddCoordinatorClient(options => Array.ForEach(args[1].Split(','), options.Endpoints.Add));
        }
        else
        {
            builder.Configuration["ConnectionStrings:shop"] = args[1];
            builder.AddCoordinator("shop", options => options.DataFolder = Directory.CreateTempSubdirectory("coordinator-benchmark-instance-").FullName);
        }
        // Each start registers a new job, which only the load starts.
        string job = $"soak/jobs/{Guid.NewGuid():N}";
        builder.Services.AddScheduledJob<EmptyJob>(job, options => options.Schedule = "@manual");
        using IHost host = builder.Build();
        await host.StartAsync();

        CoordinatorClient client = host.Services.GetRequiredService<CoordinatorClient>();
        await using (await client.Locks.AcquireAsync($"soak/instances/{Environment.ProcessId}", TimeSpan.FromMinutes(1)))
        {
            MixedLoad load = new(client, job);
            Console.WriteLine("ready");
            while (Console.ReadLine()?.Split(' ') is [string command, .. string[] rest])
            {
                int[] numbers = [.. rest.Select(text => int.Parse(text, CultureInfo.InvariantCulture))];
                if (command == "locks")
                    await load.LockAsync(workers: numbers[0], locksPerWorker: numbers[1]);
                else if (command == "puts")
                    await MixedLoad.PutAsync(client, workers: numbers[0], putsPerWorker: numbers[1]);
                Console.WriteLine(command == "mixed" ? await load.RunAsync(TimeSpan.FromSeconds(numbers[0])) : "done");
            }
        }
        await host.StopAsync();
        return 0;
    }

    private sealed class EmptyJob : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => Task.CompletedTask;
    }
}
