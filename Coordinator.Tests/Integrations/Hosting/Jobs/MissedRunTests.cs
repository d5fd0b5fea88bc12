using Coordinator.Client;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>
/// Tests schedule changes, reruns and the recorded times of a job with real instances on virtual time.
/// </summary>
public sealed class MissedRunTests : JobTest
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task Deploying_a_new_schedule_starts_only_the_run_that_the_old_schedule_missed()
    {
        JobInstance first = await StartAsync("first", job => (job.Schedule, job.TimeZone) = ("0 2 * * *", "Europe/Berlin"));
        await first.DisposeAsync();
        await Cluster.SkipAsync(5 * Hour);
        JobInstance second = await StartAsync("second", job => job.Schedule = "0 3 * * *");
        await Cluster.AdvanceAsync(Second);
        Assert.Equal(Hours(1), Work.Due);

        await second.DisposeAsync();
        await Cluster.SkipAsync(3.5 * Hour);
        JobInstance third = await StartAsync("third");
        await Cluster.AdvanceAsync(Second);
        Assert.Equal(Hours(1), Work.Due);
        Assert.Null(await ProblemAsync(third));
        await Cluster.SkipAsync(Hour);
        Assert.Equal(Hours(1, 9), Work.Due);
    }

    [Fact]
    public async Task A_rerun_repairs_a_failed_run_and_a_manual_run_does_not()
    {
        CoordinatorJobs jobs = Cluster.CreateClient("person").Jobs;
        Work.Do = (_, _) => Work.Runs.Count == 1 ? throw new InvalidOperationException("no printer") : Task.CompletedTask;
        JobInstance one = await StartAsync("one");
        await Cluster.SkipAsync(1.5 * Hour);
        await jobs.RunNowAsync(Name);
        await Cluster.AdvanceAsync(Second);
        Assert.Equal(2, Work.Runs.Count);
        Assert.Contains("no printer", await ProblemAsync(one), StringComparison.Ordinal);

        Assert.True(await jobs.RerunAsync(Name, Midnight + Hour));
        await Cluster.AdvanceAsync(Second);

        Assert.Equal((Midnight + Hour, 2), (Work.Runs[2].ScheduledFor, Work.Runs[2].Attempt));
        Assert.Null(await ProblemAsync(one));
        Assert.False(await jobs.RerunAsync("unknown", Midnight));
        Assert.Equal(ErrorCodes.RunNotDue, (await Assert.ThrowsAsync<CoordinatorException>(() => jobs.RerunAsync(Name, Midnight + 2 * Hour))).Code);
    }

    [Fact]
    public async Task The_next_due_time_is_in_the_future_after_a_resume_or_a_skipped_overlap()
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Work.Do = (_, _) => done.Task;
        CoordinatorJobs jobs = Cluster.CreateClient("person").Jobs;
        await StartAsync("one");
        await jobs.PauseAsync(Name);
        await Cluster.SkipAsync(2.5 * Hour);
        await jobs.ResumeAsync(Name);
        await Cluster.AdvanceAsync(Second);
        DateTimeOffset? resumed = (await DescribeAsync()).NextDue;

        await Cluster.SkipAsync(2 * Hour);
        done.SetResult();
        await Cluster.AdvanceAsync(Second);

        Assert.Equal((Midnight + 3 * Hour, Midnight + 5 * Hour), (resumed, (await DescribeAsync()).NextDue));
    }

    [Fact]
    public async Task A_run_that_ends_during_an_outage_does_not_overlap_the_runs_that_are_due_later()
    {
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Work.Do = (_, _) => done.Task;
        await StartAsync("one", job => job.Schedule = "10,30 0 * * * *");
        await Cluster.AdvanceAsync(11 * Second);
        Cluster.CrashAll();
        done.SetResult();
        await Cluster.AdvanceAsync(24 * Second);
        Cluster.Restart();
        await Cluster.AdvanceAsync(30 * Second);

        Assert.Equal([Midnight + 10 * Second, Midnight + 30 * Second], Work.Due);
    }
}
