using Coordinator.Contracts;
using Coordinator.Hosting;
using Coordinator.Hosting.Jobs;
using Coordinator.Hosting.Jobs.Planning;
using Coordinator.Tests.Client;
using Coordinator.Tests.State;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>
/// Tests how an instance interprets the state that the cluster reports for an hourly job. Times are on the same day
/// unless they have a day prefix, as in "1.01:00".
/// </summary>
public sealed class LocalJobStateTests
{
    private static readonly DateTimeOffset Day = new(2026, 3, 2, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void A_run_with_an_incorrect_future_end_time_does_not_block_later_runs()
    {
        LocalJobState state = New();
        state.Report(Reported("01:00", Run("01:00", began: "1.01:00", ended: "1.01:05")), At("01:05"));
        Assert.Equal(At("02:00"), state.Next(At("01:06")).At);
        Assert.Equal(At("02:00"), state.Next(At("02:00")).Due);
    }

    [Fact]
    public void A_job_is_registered_again_while_clock_skew_puts_its_start_time_in_the_future()
    {
        LocalJobState state = New();
        state.Putting(At("01:00"));
        state.Report(Reported("1.01:00"), At("01:00"));
        Assert.False(state.NeedsRegistration(At("01:00")));
        Assert.InRange(state.Next(At("01:00")).At, At("01:00:30"), At("01:01"));
        Assert.True(state.NeedsRegistration(At("01:01")));
        state.Putting(At("01:01"));
        Assert.False(state.NeedsRegistration(At("01:01")));
        state.Report(Reported("01:01"), At("01:01"));
        Assert.False(state.NeedsRegistration(At("01:10")));
        Assert.Equal(At("02:00"), state.Next(At("01:10")).At);
    }

    [Fact]
    public void A_run_that_this_instance_started_with_a_wrong_clock_does_not_block_later_runs()
    {
        LocalJobState state = New();
        state.Report(Reported("01:00"), At("01:00"));
        state.Started(new NextJobAction(At("1.01:00"), At("1.01:00"), 1, null), token: 7, At("1.01:00"));
        state.Ended();
        state.Report(Reported("01:05"), At("01:05"));
        Assert.Equal(At("02:00"), state.Next(At("02:00")).Due);
    }

    [Fact]
    public void A_corrected_clock_neither_blocks_the_job_nor_hides_that_it_is_overdue()
    {
        LocalJobState state = New();
        JobRunInfo early = Run("7.01:00", began: "7.01:00", ended: "7.01:00");
        state.Putting(At("01:00"));
        state.Report(Reported("7.01:00", early), At("7.01:00"));
        state.Occupied(state.Info!, At("7.01:00"), TimeSpan.FromSeconds(1));

        Assert.True(state.NeedsRegistration(At("01:00:12")));
        state.Putting(At("01:00:12"));
        state.Report(Reported("01:00", early), At("01:00:12"));

        Assert.Equal(At("02:00"), state.Next(At("02:00")).Due);
        Assert.NotNull(state.FindProblem(At("03:00")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_update_ends_the_pause_after_a_failed_attempt_even_if_it_overtakes_the_response(bool isOccupied)
    {
        LocalJobState state = New();
        JobInfo seen = Reported("01:00");
        DateTimeOffset now = At("02:00");
        state.Report(seen, At("01:00"));
        NextJobAction step = state.Next(now);
        Action fail = isOccupied
            ? () => state.Occupied(seen, now, TimeSpan.FromSeconds(1))
            : () => state.Rejected(seen, step, ErrorCode.RunAlreadyStarted, now);

        fail();
        Assert.Null(state.Next(now).Due);

        state.Report(Reported("01:00"), now);
        fail();
        Assert.Equal(now, state.Next(now).Due);
    }

    [Fact]
    public void An_instance_registers_its_old_schedule_again_when_the_newer_schedule_is_no_longer_used()
    {
        LocalJobState state = New();
        JobInfo replaced = Reported("01:00");
        (replaced.Schedule, replaced.Followed) = ("30 * * * *", false);
        state.Report(replaced, At("01:00"));
        Assert.True(state.NeedsRegistration(At("01:00")));
        state.Putting(At("01:00"));
        Assert.False(state.NeedsRegistration(At("01:00")));
        state.PutFailed();
        Assert.True(state.NeedsRegistration(At("01:00")));
    }

    [Fact]
    public void The_health_check_of_a_resumed_job_ignores_runs_that_were_due_before_the_job_resumed()
    {
        LocalJobState state = New();
        JobRunInfo failed = Run("01:00", began: "01:00", ended: "01:01");
        failed.Outcome = RunOutcome.Failed;
        state.Report(Reported("05:10", failed), At("05:10"));
        Assert.Null(state.FindProblem(At("05:11")));
        Assert.Null(state.FindProblem(At("06:59")));
        Assert.NotNull(state.FindProblem(At("07:00")));
    }

    [Fact]
    public void A_schedule_that_an_incorrect_clock_dated_in_the_future_applies_from_now()
    {
        LocalJobState state = New();
        JobInfo info = Reported("01:00");
        info.ScheduleSinceUnixMs = Ms("9.00:00");
        state.Report(info, At("03:30"));
        Assert.Equal(At("04:00"), state.Next(At("03:30")).At);
        Assert.Equal(At("04:00"), state.Next(At("04:00")).Due);
    }

    [Fact]
    public void A_run_that_is_unknown_after_a_failover_is_logged_once_and_degrades_the_health_check()
    {
        RecordedLog log = new();
        JobEventLogger news = new(log.CreateLogger(""));
        LocalJobState state = New();
        JobGroup jobs = new() { NowMs = Ms("00:30") };
        jobs.Follow(state.Schedule.Text);
        jobs = jobs.FailOver(Ms("01:30"));
        long session = jobs.Follow(state.Schedule.Text);
        Report();

        jobs.Start(session, state.Next(At("01:30")).Due!.Value.ToUnixTimeMilliseconds());
        Report();
        Report();

        Assert.Contains("01:00:00", Assert.Single(log.Lines, line => line.Id == 4268).Text, StringComparison.Ordinal);
        Assert.Contains("unknown whether this run took place", state.FindProblem(At("01:31")), StringComparison.Ordinal);

        void Report() => news.Report(null!, state, state.Report(jobs.Info()!, At("01:30")), jobs.Info()!);
    }

    private static LocalJobState New() => new("x", new ScheduledJobOptions { Schedule = "0 * * * *" }, JobSchedule.Parse("0 * * * *", "", "x"));

    private static JobInfo Reported(string dueAfter, params JobRunInfo[] runs) => new()
    {
        Name = "x",
        Schedule = "0 * * * *",
        ScheduleVersion = 1,
        DueAfterUnixMs = Ms(dueAfter),
        LastSuccessUs = -1,
        Followed = true,
        InstanceCount = 1,
        Runs = { runs },
    };

    private static JobRunInfo Run(string due, string began, string ended) => new()
    {
        DueUnixMs = Ms(due),
        Attempt = 1,
        Token = 5,
        StartedUnixMs = Ms(began),
        EndedUnixMs = Ms(ended),
        Outcome = RunOutcome.Succeeded,
    };

    private static DateTimeOffset At(string time) => Day + TimeSpan.Parse(time, System.Globalization.CultureInfo.InvariantCulture);

    private static long Ms(string time) => At(time).ToUnixTimeMilliseconds();
}
