using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Coordinator.Testing.Clock;
using Coordinator.Tests.Integrations.Hosting;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Tests.Testing;

/// <summary>Tests what skipped time waits for. A real delay stands for asynchronous I/O.</summary>
public sealed class SkippedTimeTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private readonly JobWork _work = new();
    private readonly Tenants _tenants = new("a");
    private readonly List<string> _reports = [];

    [Fact]
    public async Task Skipping_waits_for_the_IO_of_sources_and_runs_even_under_simulated_timeouts()
    {
        await using TestCluster cluster = new(new TestClusterOptions { InactivityTimeout = TimeSpan.FromMinutes(1) });
        int finished = 0;
        _tenants.Query = async stopping =>
        {
            await Task.Delay(20, stopping);
            return ["a"];
        };
        await using JobInstance one = await StartAsync(cluster);
        TimeProvider time = cluster.TimeOf(one.Client);
        _work.Do = async (_, stopping) =>
        {
            await Task.Delay(Hour, time, stopping);
            await one.Client.Configuration.PutAsync("key", "value", cancellationToken: stopping);
            using CancellationTokenSource timeout = new(Hour, time);
            await Task.Delay(20, timeout.Token).WaitAsync(Hour, time, stopping);
            Interlocked.Increment(ref finished);
        };

        await cluster.SkipAsync(TimeSpan.FromDays(5));

        Assert.Equal(5, finished);
        Assert.Empty(_reports);
    }

    [Fact]
    public async Task Skipping_does_not_wait_for_a_run_that_awaits_a_lock()
    {
        await using TestCluster cluster = new(new TestClusterOptions { InactivityTimeout = TimeSpan.FromMinutes(1) });
        await using JobInstance one = await StartAsync(cluster);
        await using LockHandle held = await cluster.CreateClient().Locks.AcquireAsync("busy");
        _work.Do = async (_, stopping) => await (await one.Client.Locks.AcquireAsync("busy", Hour, cancellationToken: stopping)).DisposeAsync();

        await cluster.SkipAsync(3 * Hour);

        Assert.True(Assert.Single(_work.Runs).IsHeld);
        Assert.Empty(_reports);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_run_that_never_finishes_is_reported_once()
    {
        await using TestCluster cluster = new(new TestClusterOptions { InactivityTimeout = TimeSpan.FromSeconds(4) });
        _work.Do = (run, _) => _work.UntilReportedAsync(run, CancellationToken.None);
        await using JobInstance one = await StartAsync(cluster);

        await cluster.SkipAsync(TimeSpan.FromDays(2));
        await cluster.SkipAsync(TimeSpan.FromDays(2));
        _work.End();

        Assert.Single(_reports, report => report.StartsWith("The run of job \"billing/a\" for 2000-01-01 02:00:00Z", StringComparison.Ordinal));
    }

    private Task<JobInstance> StartAsync(TestCluster cluster)
    {
        ((SimulatedTimeProvider)cluster.Time).Work.Report = _reports.Add;
        return JobInstance.StartAsync(cluster, "one", services => services
            .AddSingleton(_work).AddSingleton(_tenants).AddSingleton(new InstanceName("one"))
            .AddScheduledJob<WorkingJob>("billing", job =>
            {
                (job.Schedule, job.TimeLimit, job.PartitionRefreshInterval) = ("0 2 * * *", 5 * Hour, 24 * Hour);
                job.UsePartitionSource<TenantSource>();
            }));
    }
}
