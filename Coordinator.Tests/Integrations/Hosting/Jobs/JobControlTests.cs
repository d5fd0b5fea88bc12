using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests the effects of cancellations, reruns and dismissals on a running application, and its log.</summary>
public sealed class JobControlTests : JobTest
{
    [Fact]
    public async Task A_failed_manual_job_is_healthy_after_its_retries_are_canceled_and_its_failure_is_dismissed()
    {
        Work.Do = (_, _) => throw new IOException("No printer.");
        JobInstance one = await StartAsync("one", job => (job.Schedule, job.Retries) = ("@manual", 10));
        CoordinatorJobs jobs = one.Client.Jobs;
        await jobs.RunNowAsync(Name);
        await Cluster.AdvanceAsync(2 * Minute);

        Assert.Equal(1, await jobs.CancelWaitingRunsAsync(Name));
        await Cluster.AdvanceAsync(5 * Minute);
        Assert.Equal([1, 2], Work.Runs.Select(run => run.Attempt));
        Assert.Contains("will not be retried", await ProblemAsync(one), StringComparison.Ordinal);

        await jobs.DismissFailureAsync(Name, Work.Due[0]);
        await Cluster.SkipAsync(Minute);
        Assert.Null(await ProblemAsync(one));
        Assert.Equal(0, await jobs.CancelWaitingRunsAsync("missing"));
    }

    [Fact]
    public async Task A_manual_job_is_degraded_if_its_last_retry_fails_after_a_later_request()
    {
        Work.Do = async (run, stopping) =>
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Cluster.Time, stopping);
            if (run.ScheduledFor == Work.Due[0])
                throw new IOException("No printer.");
        };
        JobInstance one = await StartAsync("one", job => (job.Schedule, job.Retries, job.RetryDelay) = ("@manual", 1, TimeSpan.FromSeconds(3)));
        await one.Client.Jobs.RunNowAsync(Name);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(0.5));

        await one.Client.Jobs.RunNowAsync(Name);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(10));

        Assert.Equal([JobRunOutcome.Failed, JobRunOutcome.Succeeded, JobRunOutcome.Failed], await OutcomesAsync());
        Assert.Contains("No printer.", await ProblemAsync(one), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(MissedRuns.RunOnce, Overlap.Skip)]
    [InlineData(MissedRuns.Skip, Overlap.Stop)]
    [InlineData(MissedRuns.RunAll, Overlap.Wait)]
    public async Task A_due_time_during_a_rerun_starts_after_that_rerun_and_before_the_others(MissedRuns missed, Overlap overlap)
    {
        Work.Do = (run, stopping) => run is { ScheduledFor.Hour: < 9, Attempt: 1 }
            ? throw new IOException("No printer.")
            : Task.Delay(9 * Minute, Cluster.Time, stopping);
        JobInstance one = await StartAsync("one", job => (job.OnMissedRuns, job.OnOverlap) = (missed, overlap));
        await Cluster.SkipAsync((8 * Hour) + (30 * Minute));

        foreach (DateTimeOffset due in Hours(1, 2, 3, 4, 5, 6, 7, 8))
            await one.Client.Jobs.RerunAsync(Name, due);
        await Cluster.SkipAsync(85 * Minute);

        Assert.Equal(Hours(1, 2, 3, 4, 9, 5, 6, 7, 8), Work.Due.Skip(8));
        Assert.Equal((0, 0), ((await DescribeAsync()).Skipped.Count, (await DescribeAsync()).UnresolvedFailures));
        Assert.EndsWith("the next run starts when the current run ends.", one.Log.Lines.Single(line => line.Id == 4265).Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Overlap.Wait)]
    [InlineData(Overlap.Stop)]
    public async Task A_due_time_that_is_listed_as_missed_does_not_start_after_another_run(Overlap overlap)
    {
        void Configure(ScheduledJobOptions job) => (job.OnMissedRuns, job.OnOverlap) = (MissedRuns.Skip, overlap);
        await (await StartAsync("one", Configure)).DisposeAsync();
        await Cluster.CreateClient().Jobs.RunNowAsync(Name);
        await Cluster.SkipAsync(70 * Minute);

        await StartAsync("two", Configure);
        await Cluster.SkipAsync(5 * Minute);

        SkippedRunsDescription skipped = Assert.Single((await DescribeAsync()).Skipped);
        Assert.Equal((Midnight + Hour, JobSkipReason.Missed), (skipped.First, skipped.Reason));
        Assert.InRange(Assert.Single(Work.Due), Midnight, Midnight + Minute);
    }

    [Fact]
    public async Task A_run_that_succeeds_during_a_shutdown_logs_no_error()
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartAsync("one", job => job.SessionTtl = 3 * Minute);
        await Cluster.SkipAsync(Hour);

        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        Work.End();
        await stopping;
        await one.DisposeAsync();
        await Cluster.AdvanceAsync(Minute);

        Assert.Equal([JobRunOutcome.Succeeded], await OutcomesAsync());
        Assert.DoesNotContain(one.Log.Lines, line => line.Level >= LogLevel.Error);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Each_outage_logs_one_warning_for_all_jobs()
    {
        JobInstance one = await StartWithAsync("one", services =>
        {
            for (int i = 0; i < 5; i++)
                services.AddScheduledJob<WorkingJob>($"job-{i}", job => (job.Schedule, job.SessionTtl) = ("20s", 3 * Minute));
        });

        for (int outages = 1; outages <= 2; outages++)
        {
            Cluster.CrashAll();
            await Cluster.AdvanceAsync(2 * Minute);
            Cluster.Restart();
            await Cluster.AdvanceAsync(Minute);

            Assert.Equal(outages, one.Log.Lines.Count(line => line is { Id: 4273, Level: LogLevel.Warning }));
        }
    }
}
