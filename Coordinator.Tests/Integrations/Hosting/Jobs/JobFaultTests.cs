using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests scheduled jobs when application instances or the cluster become unavailable.</summary>
[Trait("Category", "Slow")]
public sealed class JobFaultTests : JobTest
{
    [Fact]
    public async Task A_lost_run_restarts_after_the_lock_delay()
    {
        Work.Do = Work.UntilReportedAsync;
        foreach (string name in new[] { "one", "two" })
            await StartAsync(name, job => (job.OnLostRun, job.LockDelay) = (LostRun.StartAgain, TimeSpan.FromMinutes(1)));
        await Cluster.SkipAsync(Hour);

        Cluster.PauseHolder(Work.Runs[0]);
        for (int step = 0; step < 60 && !(await OutcomesAsync()).Contains(JobRunOutcome.Lost); step++)
            await Cluster.AdvanceAsync(TimeSpan.FromSeconds(10));

        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(40));
        Assert.Single(Work.Runs);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(2, Work.Runs[1].Attempt);
        await Cluster.ResumeHolderAsync(Work.Runs[0]);
    }

    [Theory]
    [InlineData(LostRun.StartAgain)]
    [InlineData(LostRun.GiveUp)]
    public async Task A_run_on_a_paused_instance_follows_the_lost_run_policy_and_its_late_writes_are_rejected(LostRun onLostRun)
    {
        TestFence store = new();
        Work.Do = Work.UntilReportedAsync;
        foreach (string name in new[] { "one", "two", "three" })
            await StartAsync(name, job => job.OnLostRun = onLostRun);
        await Cluster.SkipAsync(Hour);
        JobRun paused = Work.Runs[0];
        Assert.True(store.Admits(paused));

        await Cluster.PauseHolderAsync(paused, TimeSpan.FromMinutes(10));

        Assert.True(paused.LostToken.IsCancellationRequested);
        if (onLostRun == LostRun.GiveUp)
        {
            Assert.Single(Work.Runs);
            Assert.Equal([JobRunOutcome.Lost], await OutcomesAsync());
            await Cluster.SkipAsync(Hour);
        }
        JobRun next = Work.Runs[1];
        Assert.Equal(onLostRun == LostRun.StartAgain ? (2, Midnight + Hour) : (1, Midnight + 2 * Hour), (next.Attempt, next.ScheduledFor));
        Assert.True(store.Admits(next));
        Assert.False(store.Admits(paused));
    }

    [Theory]
    [InlineData(StoppedInstance.HandOver)]
    [InlineData(StoppedInstance.Finish)]
    public async Task A_stopping_instance_finishes_its_run_or_hands_it_over(StoppedInstance onStop)
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Work.Do = (_, stopping) => done.Task.WaitAsync(stopping);
        JobInstance[] instances = [await StartAsync("0", job => job.OnStop = onStop), await StartAsync("1", job => job.OnStop = onStop)];
        await Cluster.SkipAsync(Hour);
        Task stopping = instances[int.Parse(Work.Instances[0])].StopAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));

        Assert.Equal(onStop == StoppedInstance.HandOver, stopping.IsCompleted);
        Assert.Equal(onStop == StoppedInstance.HandOver ? Hours(1, 1) : Hours(1), Work.Due);
        done.SetResult();
        await stopping;
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(JobRunOutcome.Succeeded, (await OutcomesAsync()).Last());
        Assert.Equal(onStop == StoppedInstance.HandOver ? 2 : 1, Work.Instances.Distinct().Count());
    }

    [Fact]
    public async Task A_run_whose_completion_does_not_reach_the_cluster_in_time_is_recorded_as_lost()
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Work.Do = (_, _) => done.Task;
        JobInstance one = await StartAsync("one");
        await Cluster.SkipAsync(Hour);
        Cluster.Disconnect(one.Client);
        done.SetResult();
        await Cluster.AdvanceAsync(Minute);
        Assert.DoesNotContain(one.Log.Lines, line => line.Id == 4267);
        Cluster.Reconnect(one.Client);
        await Cluster.AdvanceAsync(Minute);

        Assert.Equal([JobRunOutcome.Lost], await OutcomesAsync());
        Assert.Single(one.Log.Lines, line => line.Id == 4267);
    }

    [Fact]
    public async Task A_run_that_outlasts_the_host_shutdown_timeout_keeps_its_lock_until_the_session_expires()
    {
        TaskCompletionSource deaf = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Work.Do = (_, _) => deaf.Task;
        JobInstance one = await StartAsync("one", job => job.OnLostRun = LostRun.StartAgain);
        await Cluster.SkipAsync(Hour);
        await StartAsync("two", job => job.OnLostRun = LostRun.StartAgain);
        await one.StopAsync(new CancellationToken(canceled: true));
        await one.Client.DisposeAsync();

        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
        Assert.Single(Work.Runs);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        Assert.Equal([1, 2], Work.Runs.Select(run => run.Attempt));
        Assert.Contains(one.Log.Lines, line => line.Id == 4263);
        deaf.SetResult();
    }

    [Fact]
    public async Task At_shutdown_a_run_is_canceled_early_enough_to_stop_before_the_host_shutdown_timeout()
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartAsync("one");
        await Cluster.SkipAsync(Hour);
        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(19));
        Assert.False(stopping.IsCompleted);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(2));
        await stopping;
        Assert.Equal([JobRunOutcome.Stopped], await OutcomesAsync());
        Assert.DoesNotContain(one.Log.Lines, line => line.Id == 4263);
    }

    [Fact]
    public async Task A_run_that_is_lost_on_every_attempt_is_abandoned_after_the_restart_limit()
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance[] instances = [await StartAsync("one", Again), await StartAsync("two", Again)];
        await Cluster.SkipAsync(Hour);
        for (int losses = 1; losses <= 3; losses++)
        {
            Assert.Equal(losses, Work.Runs.Count);
            await Cluster.PauseHolderAsync(Work.Runs[^1], TimeSpan.FromMinutes(1));
        }
        await Cluster.AdvanceAsync(5 * Minute);

        Assert.Equal([1, 2, 3], Work.Runs.Select(run => run.Attempt));
        Assert.Equal([JobRunOutcome.Lost, JobRunOutcome.Lost, JobRunOutcome.Lost], await OutcomesAsync());
        Assert.Contains(instances.SelectMany(instance => instance.Log.Lines),
            line => line.Text.Contains("all Restarts have been used", StringComparison.Ordinal));
        Assert.Contains("will not be retried", await ProblemAsync(instances[0]), StringComparison.Ordinal);
        await Cluster.SkipAsync(Hour);
        Assert.Equal(Midnight + 2 * Hour, Work.Due[^1]);

        static void Again(ScheduledJobOptions job) => (job.OnLostRun, job.Restarts) = (LostRun.StartAgain, 2);
    }

    [Fact]
    public async Task A_container_that_restarts_under_the_same_name_logs_its_interrupted_job_run()
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartAsync("one");
        await Cluster.SkipAsync(Hour);
        await one.KillAsync();
        JobInstance again = await StartAsync("one");
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(20));
        Assert.Single(again.Log.Lines, line => line.Id == 4264);
    }

    [Theory]
    [InlineData(MissedRuns.RunOnce, new[] { 1, 4, 6 })]
    [InlineData(MissedRuns.RunAll, new[] { 1, 2, 3, 4, 6 })]
    [InlineData(MissedRuns.Skip, new[] { 1, 6 })]
    public async Task Runs_missed_during_an_outage_follow_the_missed_run_policy(MissedRuns onMissedRuns, int[] minutes)
    {
        foreach (string name in new[] { "one", "two" })
            await StartAsync(name, job => (job.Schedule, job.OnMissedRuns) = ("1,2,3,4,6 * * * *", onMissedRuns));
        await Cluster.AdvanceAsync(1.5 * Minute);
        Cluster.CrashAll();
        await Cluster.AdvanceAsync(4 * Minute);
        Assert.Single(Work.Runs);
        Cluster.Restart();
        await Cluster.AdvanceAsync(Minute);

        Assert.Equal(minutes.Select(minute => Midnight + minute * Minute), Work.Due);
    }

    /// <summary>
    /// The cluster's own clock (log time) stops while the cluster is down. Only the leader's wall clock can therefore
    /// show which job runs were missed.
    /// </summary>
    [Fact]
    public async Task A_job_without_past_runs_catches_up_on_missed_runs_after_a_total_outage()
    {
        JobInstance first = await StartAsync("first", job => job.OnMissedRuns = MissedRuns.RunAll);
        await Cluster.SkipAsync(Minute);
        await first.KillAsync();
        Cluster.CrashAll();
        await Cluster.SkipAsync(4 * Hour);
        Cluster.Restart();
        await StartAsync("next", job => job.OnMissedRuns = MissedRuns.RunAll);
        await Cluster.AdvanceAsync(Minute);

        Assert.Equal(Hours(1, 2, 3, 4), Work.Due);
    }

    [Fact]
    public async Task A_run_that_finishes_during_a_long_outage_counts_as_succeeded_and_is_not_restarted()
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Work.Do = (_, _) => done.Task;
        foreach (string name in new[] { "one", "two" })
            await StartAsync(name, job => job.OnLostRun = LostRun.StartAgain);
        await Cluster.SkipAsync(Hour);
        Cluster.CrashAll();
        done.SetResult();
        // The outage is longer than the session TTL and than the timeout for reporting the end of a run.
        await Cluster.AdvanceAsync(Minute);
        Cluster.Restart();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(20));

        Assert.Equal(Hours(1), Work.Due);
        Assert.Equal([JobRunOutcome.Succeeded], await OutcomesAsync());
    }

    [Fact]
    public async Task Old_instances_yield_to_a_newly_deployed_schedule_until_the_deployment_is_rolled_back()
    {
        JobInstance old = await StartAsync("old");
        await Cluster.SkipAsync(Hour);
        JobInstance next = await StartAsync("next", job => job.Schedule = "30 * * * *");
        await Cluster.SkipAsync(2 * Hour);
        Assert.Equal([Midnight + Hour, Midnight + 1.5 * Hour, Midnight + 2.5 * Hour], Work.Due);
        Assert.Equal(["old", "next", "next"], Work.Instances);
        Assert.Single(old.Log.Lines, line => line.Id == 4270);

        // Roll back the deployment.
        await next.DisposeAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        await Cluster.SkipAsync(Hour);
        Assert.Equal(("old", Midnight + 4 * Hour), (Work.Instances[^1], Work.Due[^1]));
        Assert.Single(old.Log.Lines, line => line.Id == 4271);
    }

    [Fact]
    public async Task A_run_still_executes_when_a_response_from_the_cluster_is_lost()
    {
        await StartAsync("one");
        await Cluster.SkipAsync(Hour - Minute);
        await Cluster.AdvanceAsync(Minute - TimeSpan.FromSeconds(1));
        Cluster.DropResponses();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        Assert.Equal(Hours(1), Work.Due);
        Assert.Equal([JobRunOutcome.Succeeded], await OutcomesAsync());
    }

    [Fact]
    public async Task An_instance_that_loses_its_session_registers_for_its_jobs_again()
    {
        JobInstance one = await StartAsync("one");
        Cluster.Disconnect(one.Client);
        await Cluster.AdvanceAsync(Minute);
        Assert.True((await DescribeAsync()).InstanceCount == 0);
        Cluster.Reconnect(one.Client);
        await Cluster.AdvanceAsync(Minute);
        Assert.Equal(["one"], (await DescribeAsync()).Instances);
        await Cluster.SkipAsync(Hour);
        Assert.Equal(Hours(1), Work.Due);
    }
}
