using System.Globalization;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>
/// An application instance that <see cref="ContainerBenchmark"/> runs as a child process. It has the commands of
/// <see cref="TakeoverBenchmarkApp"/>, and prints "lost" if any of its background work is canceled.
/// </summary>
internal static class ContainerBenchmarkApp
{
    public const string Command = "container-application";

    private const int Partitions = 4;

    /// <summary>The leader service, the job and each partition signal this event when they start.</summary>
    private static readonly CountdownEvent Starting = new(Partitions + 2);

    private static volatile bool _isComputing;

    /// <param name="args">
    /// The connection string, the connection mode, the seconds for which a shutdown drains, and a name for the
    /// instance's own background work or an empty string.
    /// </param>
    public static int Run(string[] args)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration["ConnectionStrings:shop"] = args[0];
        builder.AddCoordinator("shop", options =>
        {
            options.Connections = Enum.Parse<InstanceConnections>(args[1]);
            options.DataFolder = Directory.CreateTempSubdirectory("coordinator-benchmark-instance-").FullName;
        });
        builder.Services.AddHostedService(_ => new Draining(TimeSpan.FromSeconds(double.Parse(args[2], CultureInfo.InvariantCulture))));
        if (args[3] is { Length: > 0 } name)
        {
            builder.Services.AddLeaderService<Leader>($"{name}/leader");
            builder.Services.AddPartitionedService<Projector>($"{name}/partitions", options => options.PartitionCount = Partitions);
            builder.Services.AddScheduledJob<Job>($"{name}/job", job => job.Schedule = "1s");
        }
        using EventRecorder events = new();
        builder.Logging.AddProvider(events);
        return TakeoverBenchmarkApp.Serve(builder, line => line switch
        {
            "record" => $"{events.IsStarted = true}",
            "events" => events.ToString(),
            "await-work" => Starting.Wait(TimeSpan.FromMinutes(1)) ? "working" : throw new TimeoutException("The background work has not started."),
            "compute" or "idle" => $"{_isComputing = line == "compute"}",
            _ => null,
        });
    }

    private static async Task WorkAsync(bool canCompute, CancellationToken stopping)
    {
        using CancellationTokenRegistration reported = stopping.Register(() => Console.WriteLine("lost"));
        // Work that starts again after a loss finds the event already set.
        if (!Starting.IsSet)
            Starting.Signal();
        while (true)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(canCompute ? 250 : 5_000), stopping);
            while (canCompute && _isComputing && !stopping.IsCancellationRequested)
                Thread.SpinWait(1_000);
        }
    }

    private sealed class Leader : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => WorkAsync(canCompute: false, stoppingToken);
    }

    private sealed class Projector : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => WorkAsync(canCompute: false, stoppingToken);
    }

    private sealed class Job : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => WorkAsync(canCompute: true, stopping);
    }

    /// <summary>Delays the shutdown, as a web server does while it completes its open requests.</summary>
    private sealed class Draining(TimeSpan duration) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.Delay(duration, cancellationToken);
    }
}
