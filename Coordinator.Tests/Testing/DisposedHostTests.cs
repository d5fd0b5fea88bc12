using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Coordinator.Tests.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Testing;

/// <summary>Tests applications whose host is disposed without being stopped.</summary>
[Trait("Category", "Slow")]
public sealed class DisposedHostTests
{
    private static readonly Dictionary<string, Action<IServiceCollection>> Work = new()
    {
        ["job"] = services => services.AddScheduledJob<Job>("work", job => job.Schedule = "@manual"),
        ["job with a source"] = services => services.AddScheduledJob<Job>("work", job =>
        {
            job.Schedule = "@manual";
            job.UsePartitionSource<Source>();
        }),
        ["partitions"] = services => services.AddPartitionedService<Partition>("work", options => options.PartitionCount = 2),
        ["partitions with a source"] = services => services.AddPartitionedService<Partition>("work", options => options.UsePartitionSource<Source>()),
        ["leader"] = services => services.AddLeaderService<Leader>("work"),
    };

    public static TheoryData<string> Kinds => [.. Work.Keys];

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Background_work_that_is_still_waiting_for_the_cluster_ends_without_an_error(string kind)
    {
        await using TestCluster cluster = new();
        RecordedLog log = new();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddCoordinatorClient(cluster.Connect);
        builder.Services.AddSingleton<TimeProvider>(cluster.Time).AddSingleton<ILoggerFactory>(log);
        Work[kind](builder.Services);
        builder.Services.AddSingleton<SlowDisposal>();
        using IHost host = builder.Build();
        // Services are disposed in reverse order, so the slow disposal separates the client from the runner.
        BackgroundService[] runners = [.. host.Services.GetServices<IHostedService>().OfType<BackgroundService>()];
        host.Services.GetRequiredService<SlowDisposal>();
        cluster.Disconnect(host.Services.GetRequiredService<CoordinatorClient>());
        await host.StartAsync();

        await ((IAsyncDisposable)host).DisposeAsync();

        Task running = Assert.Single(runners).ExecuteTask!;
        await Task.WhenAny(running).WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Null(running.Exception);
        Assert.DoesNotContain(log.Lines, line => line.Level >= LogLevel.Error);
    }

    private sealed class SlowDisposal : IAsyncDisposable
    {
        public async ValueTask DisposeAsync() => await Task.Delay(TimeSpan.FromMilliseconds(200));
    }

    private sealed class Job : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => Task.CompletedTask;
    }

    private sealed class Partition : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => Task.Delay(Timeout.Infinite, stoppingToken);
    }

    private sealed class Leader : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => Task.Delay(Timeout.Infinite, stoppingToken);
    }

    private sealed class Source : IPartitionSource
    {
        public Task<IReadOnlyCollection<string>> GetPartitionsAsync(CancellationToken cancellationToken) => Task.FromResult<IReadOnlyCollection<string>>(["a"]);
    }
}
