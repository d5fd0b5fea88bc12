using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests when a job run is canceled, and how the cancellation is reported.</summary>
public sealed class JobCancellationTests : JobTest
{
    [Fact]
    public async Task A_synchronous_run_is_canceled_ten_seconds_before_the_shutdown_timeout_with_a_warning()
    {
        Work.Do = (_, stopping) =>
        {
            stopping.WaitHandle.WaitOne(Minute);
            return Task.FromCanceled(stopping);
        };
        JobInstance one = await StartAsync("one");
        await Cluster.SkipAsync(Hour);
        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(21));
        await stopping;

        JobRunDescription run = Assert.Single((await DescribeAsync()).Runs);
        Assert.Equal(JobRunOutcome.Stopped, run.Outcome);
        Assert.InRange(run.Duration.TotalSeconds, 19, 22);
        Assert.Contains(one.Log.Lines, line => line is (4261, LogLevel.Warning, _) && line.Text.Contains("OnStop to HandOver", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_leader_service_that_stops_slowly_does_not_delay_the_cancellation_of_a_run()
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartWithAsync(
            "one", services => services.AddScheduledJob<WorkingJob>(Name, job => job.Schedule = "1h").AddLeaderService<Unresponsive>("billing/leader"));
        await Cluster.SkipAsync(Hour);
        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(21));

        Assert.Equal([JobRunOutcome.Stopped], await OutcomesAsync());
        Work.End();
        await stopping;
    }

    [Fact]
    public async Task A_run_that_ignores_its_time_limit_is_logged_and_reported_by_every_instance()
    {
        Work.Do = async (run, _) =>
        {
            await Work.UntilReportedAsync(run, CancellationToken.None);
            run.MarkCompleted();
        };
        JobInstance one = await StartAsync("one", job => job.TimeLimit = 10 * Minute);
        await Cluster.SkipAsync(Hour + 9 * Minute);
        JobInstance two = await StartAsync("two", job => job.TimeLimit = 10 * Minute);
        Assert.Null(await ProblemAsync(one));
        await Cluster.SkipAsync(2 * Minute);

        Assert.Single(one.Log.Lines, line => line is (4295, LogLevel.Warning, _));
        foreach (JobInstance instance in new[] { one, two })
            Assert.EndsWith("on instance one is still in progress after its TimeLimit of 10 min.", await ProblemAsync(instance), StringComparison.Ordinal);
        Work.End();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        Assert.Null(await ProblemAsync(two));
    }

    [Fact]
    public async Task The_run_of_a_paused_job_is_stopped_only_for_a_due_time_after_the_resume()
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartAsync("one", job => job.OnOverlap = Overlap.Stop);
        await Cluster.SkipAsync(Hour + Minute);
        await one.Client.Jobs.PauseAsync(Name);
        await Cluster.SkipAsync(Hour);
        await one.Client.Jobs.ResumeAsync(Name);
        await Cluster.SkipAsync(58 * Minute);
        Assert.Empty(await OutcomesAsync());
        Assert.DoesNotContain(one.Log.Lines, line => line.Id == 4265);

        await Cluster.SkipAsync(2 * Minute);
        Assert.Equal([JobRunOutcome.Stopped], await OutcomesAsync());
        Assert.Equal(Hours(1, 3), Work.Due);
    }

    private sealed class Unresponsive(JobWork work) : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) =>
            work.UntilReportedAsync(null!, CancellationToken.None);
    }
}
