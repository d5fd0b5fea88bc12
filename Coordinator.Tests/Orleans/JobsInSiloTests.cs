using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the scheduled jobs and startup tasks of an application whose own silo hosts the cluster.</summary>
public sealed class JobsInSiloTests(PostgresServer server) : SiloScenario(server)
{
    private const string Name = "billing/each-second";
    private readonly JobWork _work = new();
    private readonly TaskCompletionSource _migrated = new();

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_startup_task_runs_when_the_silo_starts_and_a_job_run_is_handed_over_when_the_silo_stops()
    {
        Assert.True(_migrated.Task.IsCompletedSuccessfully);
        await UntilAsync(() => Task.FromResult(_work.Runs.Count > 0), "a run has begun");
        TestSilo first = Running[0];
        // Signal shutdown before any service is stopped, as SIGTERM does.
        first.Get<IHostApplicationLifetime>().StopApplication();
        await StopAsync(first);

        TestSilo next = await StartAsync(Options());
        JobDescription? job = await next.Get<CoordinatorClient>().Jobs.GetAsync(Name).WaitAsync(WaitTimeout);
        Assert.Contains(job!.Runs, run => run.Outcome == JobRunOutcome.HandedOver);
        Assert.DoesNotContain(job.Runs, run => run.Outcome == JobRunOutcome.Lost);
    }

    protected override void Configure(ISiloBuilder silo)
    {
        // The first run may start before the test method does.
        _work.Do = _work.UntilReportedAsync;
        silo.Services
            .AddSingleton(_work).AddSingleton(_migrated).AddSingleton(new InstanceName("silo"))
            .AddStartupTask<Migration>("shop/migrate")
            .AddScheduledJob<WorkingJob>(Name, job => (job.Schedule, job.OnStop) = ("1s", StoppedInstance.HandOver));
    }

    private sealed class Migration(TaskCompletionSource migrated) : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping)
        {
            migrated.TrySetResult();
            return Task.CompletedTask;
        }
    }
}
