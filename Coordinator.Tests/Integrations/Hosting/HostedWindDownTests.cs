using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Tests.Integrations.Hosting;

/// <summary>Tests background work that needs longer than the TTL to stop after an outage (safety rule 13).</summary>
public sealed class HostedWindDownTests
{
    private static readonly TimeSpan WindDown = TimeSpan.FromSeconds(45);

    [Theory]
    [InlineData("leader")]
    [InlineData("partition")]
    [InlineData("job")]
    public async Task Work_restarts_after_an_outage_only_when_the_canceled_work_has_returned(string kind)
    {
        await using TestCluster cluster = new();
        SlowWork work = new(cluster.Time);
        await using JobInstance first = await JobInstance.StartAsync(cluster, "first", services => Add(services, kind, work));
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(70));
        await using JobInstance second = await JobInstance.StartAsync(cluster, "second", services => Add(services, kind, work));
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
        Assert.Equal(1, work.Starts);

        cluster.CrashAll();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(15));
        cluster.Restart();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(25));

        Assert.Equal((1, 0), (work.Starts, work.Ends));
        HealthReportEntry during = await CheckReadinessAsync(first);
        Assert.Equal(HealthStatus.Degraded, during.Status);
        Assert.Matches("lost, still running for 3[0-9]", during.Description);

        await cluster.AdvanceAsync(TimeSpan.FromSeconds(25));

        Assert.Equal((2, 1), (work.Starts, work.Ends));
        Assert.Equal(HealthStatus.Healthy, (await CheckReadinessAsync(first)).Status);
        work.StopsPromptly = true;
    }

    private static async Task<HealthReportEntry> CheckReadinessAsync(JobInstance instance) =>
        (await instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(check => check.Name == "coordinator-ready")).Entries.Single().Value;

    private static void Add(IServiceCollection services, string kind, SlowWork work)
    {
        services.AddSingleton(work).AddHealthChecks().AddCoordinator();
        _ = kind switch
        {
            "leader" => services.AddLeaderService<SlowLeader>("work"),
            "partition" => services.AddPartitionedService<SlowPartition>("work", options => options.PartitionCount = 1),
            _ => services.AddScheduledJob(
                "work", "1m", (CancellationToken token) => work.RunAsync(token),
                job => (job.OnLostRun, job.OnStop) = (LostRun.StartAgain, StoppedInstance.HandOver)),
        };
    }

    private sealed class SlowWork(TimeProvider time)
    {
        private int _starts;
        private int _ends;

        public int Starts => Volatile.Read(ref _starts);

        public int Ends => Volatile.Read(ref _ends);

        public bool StopsPromptly { get; set; }

        public async Task RunAsync(CancellationToken token)
        {
            Interlocked.Increment(ref _starts);
            await Task.Delay(Timeout.InfiniteTimeSpan, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!StopsPromptly)
                await Task.Delay(WindDown, time, CancellationToken.None);

            Interlocked.Increment(ref _ends);
            token.ThrowIfCancellationRequested();
        }
    }

    private sealed class SlowLeader(SlowWork work) : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => work.RunAsync(stoppingToken);
    }

    private sealed class SlowPartition(SlowWork work) : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => work.RunAsync(stoppingToken);
    }
}
