using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests jobs whose runs have a session of their own.</summary>
[Trait("Category", "Slow")]
public sealed class JobSessionTtlTests : JobTest
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ClientTtl = new CoordinatorClientOptions().SessionTtl;
    private static readonly TimeSpan JobTtl = 3 * Minute;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_a_run_with_the_option_outlasts_an_outage_of_the_cluster(bool hasOption)
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartAsync("one", job => job.SessionTtl = hasOption ? JobTtl : null);
        await Cluster.SkipAsync(Hour);
        await using LockHandle ordinary = await one.Client.Locks.AcquireAsync("orders/42");

        Cluster.CrashAll();
        await Cluster.AdvanceAsync(1.5 * Minute);
        Cluster.Restart();
        await Cluster.AdvanceAsync(JobTtl);

        Assert.Equal((hasOption, false), (Work.Runs[0].IsHeld, ordinary.IsHeld));
        Work.End();
        await Cluster.SkipAsync(Hour);
        Assert.Equal([hasOption ? JobRunOutcome.Succeeded : JobRunOutcome.Lost, JobRunOutcome.Succeeded], await OutcomesAsync());
    }

    [Fact]
    public async Task Jobs_share_a_session_that_is_open_before_their_first_run_and_is_replaced_after_a_loss()
    {
        JobInstance one = await StartWithAsync("one", services => services
            .Configure<BackgroundWorkOptions>(work => work.SessionTtl = JobTtl)
            .AddScheduledJob<WorkingJob>("a", job => job.Schedule = "@manual")
            .AddScheduledJob<WorkingJob>("b", job => job.Schedule = "@manual")
            .AddScheduledJob<WorkingJob>("c", job => (job.Schedule, job.SessionTtl) = ("@manual", Minute)));
        Assert.Equal([ClientTtl, Minute, JobTtl], await SessionTtlsAsync());

        Cluster.Disconnect(one.Client);
        await Cluster.AdvanceAsync(JobTtl + Minute);
        Assert.Empty(await SessionTtlsAsync());
        Cluster.Reconnect(one.Client);
        await Cluster.AdvanceAsync(Minute);
        Assert.Equal([ClientTtl, Minute, JobTtl], await SessionTtlsAsync());

        await one.DisposeAsync();
        await Cluster.AdvanceAsync(Second);
        Assert.Empty(await SessionTtlsAsync());
    }

    [Theory]
    [InlineData("Job:SessionTtl")]
    [InlineData("Work:SessionTtl")]
    public async Task A_changed_ttl_applies_after_the_current_run_and_an_unused_session_is_closed(string key)
    {
        Work.Do = Work.UntilReportedAsync;
        IConfigurationRoot settings = new ConfigurationBuilder().AddInMemoryCollection([new("Job:Schedule", "1h"), new(key, "3m")]).Build();
        await StartWithAsync("one", services => services
            .ConfigureBackgroundWork(settings.GetSection("Work")).AddScheduledJob<WorkingJob>(Name, settings.GetSection("Job")));
        await Cluster.SkipAsync(Hour);

        await ChangeAsync(key, "1m");
        Assert.True(Work.Runs[0].IsHeld);
        Work.End();
        await Cluster.AdvanceAsync(Second);
        Assert.Equal([ClientTtl, Minute], await SessionTtlsAsync());
        await ChangeAsync("Job:Enabled", "false");
        Assert.Equal([ClientTtl], await SessionTtlsAsync());
        await ChangeAsync("Job:Enabled", "true");
        Assert.Equal([ClientTtl, Minute], await SessionTtlsAsync());
        await ChangeAsync(key, null);
        Assert.Equal([ClientTtl], await SessionTtlsAsync());
        await Cluster.SkipAsync(Hour);
        Assert.Equal([JobRunOutcome.Succeeded, JobRunOutcome.Succeeded], await OutcomesAsync());

        Task ChangeAsync(string changed, string? value)
        {
            settings[changed] = value;
            settings.Reload();
            return Cluster.AdvanceAsync(Second);
        }
    }

    [Theory]
    [InlineData(0, StoppedInstance.Finish)]
    [InlineData(30, StoppedInstance.Finish)]
    [InlineData(30, StoppedInstance.HandOver)]
    public async Task A_stop_during_an_outage_waits_only_until_the_session_of_the_client_is_lost(int secondsBeforeStop, StoppedInstance onStop)
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartAsync("one", job => (job.SessionTtl, job.OnStop) = (JobTtl, onStop));
        await Cluster.SkipAsync(Hour);
        Cluster.CrashAll();
        await Cluster.AdvanceAsync(secondsBeforeStop * Second);

        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(secondsBeforeStop == 0 ? ClientTtl : TimeSpan.Zero);

        Assert.True(stopping.IsCompleted);
        Assert.Contains(one.Log.Lines, line => line.Id == 4261);
    }

    [Fact]
    public async Task A_run_that_has_outlasted_an_outage_can_finish_during_a_later_stop()
    {
        Work.Do = Work.UntilReportedAsync;
        JobInstance one = await StartAsync("one", job => job.SessionTtl = JobTtl);
        await Cluster.SkipAsync(Hour);
        Cluster.CrashAll();
        await Cluster.AdvanceAsync(Minute);
        Cluster.Restart();
        await Cluster.AdvanceAsync(Minute);

        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(15 * Second);
        Work.End();
        await stopping;

        Assert.Equal([JobRunOutcome.Succeeded], await OutcomesAsync());
    }

    [Theory]
    [InlineData(LostRun.GiveUp, MissedRuns.RunOnce, new[] { 0, 2 })]
    [InlineData(LostRun.GiveUp, MissedRuns.Skip, new[] { 0, 2 })]
    [InlineData(LostRun.StartAgain, MissedRuns.RunOnce, new[] { 0, 0, 2 })]
    [InlineData(LostRun.StartAgain, MissedRuns.RunAll, new[] { 0, 0, 1, 2 })]
    public async Task A_due_time_that_passes_during_a_lost_run_starts_late(LostRun onLostRun, MissedRuns onMissedRuns, int[] minutes)
    {
        Work.Do = (run, stopping) => Work.Runs.Count == 1 ? Work.UntilReportedAsync(run, stopping) : Task.CompletedTask;
        JobInstance one = await StartAsync("one", Configure);
        await Cluster.SkipAsync(Hour);
        await StartAsync("two", Configure);

        await one.KillAsync();
        await Cluster.AdvanceAsync(JobTtl + Minute);

        Assert.Equal(minutes.Select(minute => Midnight + Hour + minute * Minute), Work.Due);
        Assert.Equal(minutes.Contains(1) ? 0 : 1, (await DescribeAsync()).Skipped.Sum(range => range.Count));

        void Configure(ScheduledJobOptions job) =>
            (job.Schedule, job.SessionTtl, job.OnLostRun, job.OnMissedRuns) = ("0,1,2 1 * * *", JobTtl + Second * 30, onLostRun, onMissedRuns);
    }

    [Fact]
    public async Task A_due_time_that_passes_during_a_successful_run_is_skipped()
    {
        Work.Do = Work.UntilReportedAsync;
        await StartAsync("one", job => job.SessionTtl = JobTtl);
        await Cluster.SkipAsync(2 * Hour + Minute);
        Work.End();
        await Cluster.AdvanceAsync(Minute);

        Assert.Equal(Hours(1), Work.Due);
    }

    [Theory]
    [InlineData(0.1, null)]
    [InlineData(null, 100_000.0)]
    public async Task A_ttl_that_is_out_of_range_fails_host_startup(double? ofJob, double? ofAll)
    {
        OptionsValidationException e = await Assert.ThrowsAsync<OptionsValidationException>(() => StartWithAsync("one", services => services
            .Configure<BackgroundWorkOptions>(work => work.SessionTtl = ofAll * Second)
            .AddScheduledJob<WorkingJob>(Name, job => (job.Schedule, job.SessionTtl) = ("1h", ofJob * Second))));

        Assert.Matches("SessionTtl .*must be from", e.Message);
    }

    private async Task<IEnumerable<TimeSpan>> SessionTtlsAsync() =>
        (await Cluster.CreateClient().Sessions.ListAsync().ToListAsync()).Select(session => session.Ttl).Order();
}
