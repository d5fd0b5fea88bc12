using System.Diagnostics;
using System.Globalization;
using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Benchmarks.Partitions;

/// <summary>
/// An application with in-application hosting and one partitioned service, both with default settings.
/// <see cref="PartitionsAppProcess"/> describes the arguments and the output.
/// </summary>
internal static class PartitionsBenchmarkApp
{
    public const string Command = "partitions-application";

    public static async Task<int> RunAsync(string[] args)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddConsole(options => options.LogToStandardErrorThreshold = LogLevel.Warning);
        builder.Configuration["ConnectionStrings:shop"] = args[0];
        builder.AddCoordinator("shop", options => options.DataFolder = Directory.CreateTempSubdirectory("coordinator-benchmark-instance-").FullName);
        builder.Services.AddPartitionedService<Worker>("orders", options => options.PartitionCount = int.Parse(args[1], CultureInfo.InvariantCulture));
        using IHost host = builder.Build();
        await host.StartAsync();
        Console.WriteLine("ready");
        await host.WaitForShutdownAsync();
        return 0;
    }

    private sealed class Worker : PartitionedService
    {
        protected override async Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken)
        {
            Console.WriteLine($"start {partition.Name} {Stopwatch.GetTimestamp()}");
            await Task.Delay(Timeout.Infinite, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Console.WriteLine($"stop {partition.Name} {Stopwatch.GetTimestamp()}");
        }
    }
}
