using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Replica.State.Jobs;
using Coordinator.Replica.State.Snapshots;

namespace Coordinator.Tests.State;

/// <summary>Tests which job failures a group retains, how they are resolved, and how a user stops a run.</summary>
public sealed class JobFailureTests
{
    private const long Due = 2_000_000;

    private static readonly string LongTrace = new('x', JobRules.MaxStackTraceBytes);

    private readonly JobGroup _jobs = new();
    private readonly long _session;

    public JobFailureTests() => _session = _jobs.Follow();

    [Fact]
    public void A_failure_outlasts_100_successes_until_its_rerun_succeeds()
    {
        _jobs.Fail(_session, Due, trace: "IOException\n\tat Print()");
        for (int i = 1; i <= 100; i++)
        {
            _jobs.Run(_session, Due + i);
            _jobs.End(_session, RunOutcome.Succeeded);
        }

        JobFailureInfo failure = Assert.Single(_jobs.Copy().Failures());
        Assert.Equal((Due, "System.IO.IOException", "IOException\n\tat Print()"), (failure.Run.DueUnixMs, failure.ExceptionType, failure.StackTrace));
        Assert.Equal((1, null, false), (_jobs.Info()!.UnresolvedFailures, _jobs.Info()!.Unrepaired, failure.Retrying));

        _jobs.Rerun(Due);
        Assert.True(Assert.Single(_jobs.Failures()).Retrying);
        _jobs.Fail(_session, Due);
        Assert.Equal(2, Assert.Single(_jobs.Failures()).Run.Attempt);
        _jobs.Rerun(Due);
        _jobs.Run(_session, Due);
        _jobs.End(_session, RunOutcome.Succeeded);
        Assert.Empty(_jobs.Failures());
    }

    [Theory]
    [InlineData(RunOutcome.Failed, false, 1)]
    [InlineData(RunOutcome.Lost, false, 1)]
    [InlineData(RunOutcome.Stopped, false, 1)]
    [InlineData(RunOutcome.HandedOver, false, 0)]
    [InlineData(RunOutcome.Stopped, true, 0)]
    [InlineData(RunOutcome.Failed, true, 1)]
    internal void An_unfinished_run_is_a_failure_unless_it_is_handed_over_or_stops_on_request(RunOutcome outcome, bool isStopRequested, int failures)
    {
        _jobs.Run(_session, Due);
        if (isStopRequested)
            _jobs.Stop();
        _jobs.End(_session, outcome);
        Assert.Equal(failures, _jobs.Failures().Count);
    }

    [Fact]
    public void A_failure_of_a_paused_job_is_retrying_only_if_its_next_attempt_can_start()
    {
        _jobs.Run(_session, Due);
        _jobs.End(_session, RunOutcome.Failed, retryAfter: JobGroup.Minute);
        Assert.True(Assert.Single(_jobs.Failures()).Retrying);

        _jobs.Change(JobChange.Pause);
        Assert.False(Assert.Single(_jobs.Failures()).Retrying);

        _jobs.Rerun(Due);
        Assert.True(Assert.Single(_jobs.Failures()).Retrying);
    }

    [Fact]
    public void A_dismissal_resolves_one_failure_and_leaves_the_health_of_the_job_unchanged()
    {
        _jobs.Fail(_session, Due);
        _jobs.Fail(_session, Due + 1);

        Assert.Equal((1, 0), (_jobs.Dismiss(Due + 1).Result.Token, _jobs.Dismiss(Due + 1).Result.Token));

        Assert.Equal(Due, Assert.Single(_jobs.Failures()).Run.DueUnixMs);
        Assert.Equal(Due + 1, _jobs.Info()!.Unrepaired.DueUnixMs);
        Assert.Single(_jobs.Log.State.Audit.Entries, entry => entry.Change.Action == "dismiss-job-failure");
    }

    [Fact]
    public void A_job_retains_its_latest_50_failures_for_30_days_and_can_rerun_them_all_at_once()
    {
        for (int i = 0; i < 60; i++)
            _jobs.Fail(_session, Due + i);
        Assert.Equal(Enumerable.Range(10, 50).Reverse().Select(i => Due + i), _jobs.Failures().Select(failure => failure.Run.DueUnixMs));
        Assert.All(_jobs.Failures(), failure => Assert.Equal(ErrorCode.Ok, _jobs.Rerun(failure.Run.DueUnixMs).Result.Error));

        _jobs.Log.Advance(_jobs.Log.State.LogTimeUs + (30 * TimeSpan.MicrosecondsPerDay));
        Assert.Equal(50, _jobs.Copy().Failures().Count);
        _jobs.Log.Advance(_jobs.Log.State.LogTimeUs + 1);
        Assert.Empty(_jobs.Failures());
    }

    [Fact]
    public void Jobs_that_fail_often_lose_old_stack_traces_before_any_failure_is_dropped()
    {
        _jobs.Fail(_session, Due, trace: LongTrace);
        string[] noisy = [.. Enumerable.Range(0, 30).Select(i => $"noisy/{i}")];
        Array.ForEach(noisy, job => _jobs.Put(_session, job: job, due: 1));
        JobGroup copy = _jobs;
        for (int i = 1; i <= 50; i++)
        {
            copy = i == 45 ? _jobs.Copy() : copy;
            foreach (JobGroup replica in new[] { _jobs, copy }.Distinct())
                Array.ForEach(noisy, job => replica.Fail(_session, Due + i, job, LongTrace));
        }

        Assert.Equal(LongTrace, Assert.Single(_jobs.Failures()).StackTrace);
        Assert.All(noisy.Select(job => _jobs.Failures(job)), kept => Assert.Equal((50, LongTrace, ""), (kept.Count, kept[0].StackTrace, kept[^1].StackTrace)));
        Assert.Equal(_jobs.Log.Snapshot(), copy.Log.Snapshot());
        Assert.Equal(_jobs.Log.State.ContentsHash(), copy.Log.State.ContentsHash());
    }

    [Fact]
    public void Each_of_10000_failing_jobs_keeps_its_latest_failure_within_the_size_limit()
    {
        JobFailureLog failures = new();
        for (int round = 0; round < 3; round++)
        {
            for (int job = 0; job < JobTable.MaxJobs; job++)
            {
                ActiveJobRun run = new(new JobRunAttempt(Due + round, 1, JobRunKind.Scheduled), 1, "shop-7f9c/worker-1", 0, 0, IsAgainIfLost: false);
                CompletedJobRun past = new(run, 0, 0, RunOutcome.Failed, new string('m', 200));
                failures.Add($"billing/tenant-{job}", past, 0, "Npgsql.NpgsqlException", LongTrace);
            }
        }

        SnapshotWriter writer = new(output: null);
        foreach (Action<SnapshotWriter> write in failures.Share())
            write(writer);
        Assert.Equal(writer.Length, failures.Bytes);
        Assert.InRange(failures.Bytes, JobFailureLog.MaxBytes - 5000, JobFailureLog.MaxBytes);
        Assert.Equal(JobTable.MaxJobs, failures.NewestFirst.Count(failure => failure.DueMs == Due + 2));
    }

    [Fact]
    public void Trimming_removes_stack_traces_before_failures_and_counts_the_dropped_failures()
    {
        _jobs.Fail(_session, Due, trace: LongTrace);
        _jobs.Fail(_session, Due + 1, trace: LongTrace);
        JobFailureLog failures = _jobs.Log.State.Jobs.Failures;

        _jobs.Log.Apply(new Command { TrimRecords = new TrimRecords { MaxBytes = 3 * (failures.MemoryBytes - 1) } });
        Assert.Equal([LongTrace, ""], failures.NewestFirst.Select(failure => failure.StackTrace));

        _jobs.Log.Apply(new Command { TrimRecords = new TrimRecords() });
        Assert.Equal((0, 2), (_jobs.Info()!.UnresolvedFailures, (int)_jobs.Info()!.DroppedFailures));
        Assert.Equal(_jobs.Log.State.ContentsHash(), _jobs.Copy().Log.State.ContentsHash());
    }

    [Fact]
    public void Trimming_keeps_the_failed_scheduled_run_behind_later_requested_runs()
    {
        Job job = new(1, "nightly");
        JobRunAttempt[] runs =
        [
            new(1, 1, JobRunKind.Scheduled), new(2, 1, JobRunKind.Scheduled),
            .. Enumerable.Range(3, 4).Select(due => new JobRunAttempt(due, 1, JobRunKind.Extra, RunId: due)),
        ];
        foreach (JobRunAttempt run in runs)
            JobTable.AddPast(job, new(new(run, 1, "", 0, 0, false), 0, 0, run.IsAdditional ? RunOutcome.Succeeded : RunOutcome.Failed, ""));

        JobHistoryTrimmer.Trim(job, new TrimRecords { RunsPerJob = 1 });
        Assert.Equal([2, 5, 6], job.Past.Select(past => past.Run.Due.DueMs));
        Assert.Equal((2, 4), (job.FindUnrepaired()?.Run.Due.DueMs, job.Outcomes.OldestFirst.Count));

        JobHistoryTrimmer.Trim(job, new TrimRecords { OutcomesPerJob = 1 });
        Assert.Equal([5, 6], job.Outcomes.OldestFirst.Select(outcome => outcome.Run.RunId));
    }

    [Fact]
    public void The_contents_hash_covers_the_stack_trace()
    {
        JobGroup other = _jobs.Copy();
        _jobs.Fail(_session, Due, trace: "a");
        other.Fail(_session, Due, trace: "b");
        Assert.NotEqual(_jobs.Log.State.ContentsHash(), other.Log.State.ContentsHash());
    }

    [Fact]
    public void Failures_are_listed_in_pages_and_removed_with_their_job()
    {
        _jobs.Put(_session, job: "other");
        _jobs.Fail(_session, Due);
        _jobs.Fail(_session, Due, "other");
        _jobs.Fail(_session, Due + 1);
        QueryResponse List(ListJobFailures list) => _jobs.Log.State.Query(new Query { ListJobFailures = list });

        QueryResponse first = List(new() { Prefix = "night", Limit = 1 });
        QueryResponse second = List(new() { Prefix = "night", Limit = 1, BeforeNumber = first.JobFailures[0].Number });
        Assert.Equal((Due + 1, true, Due, false), (first.JobFailures[0].Run.DueUnixMs, first.More, second.JobFailures[0].Run.DueUnixMs, second.More));

        _jobs.Log.End(_session);
        _jobs.Change(JobChange.Remove);
        Assert.Equal("other", Assert.Single(List(new()).JobFailures).Job);
    }

    [Fact]
    public void A_recovery_keeps_the_failures_and_adds_every_run_that_counts_as_lost()
    {
        _jobs.Fail(_session, Due, trace: "at Print()");
        _jobs.Run(_session, Due + 10);
        JobGroup restored = _jobs.FailOver(Due + 45);
        long session = restored.Follow();
        DueTimeReport report = new()
        {
            ScheduleVersion = restored.Info()!.ScheduleVersion,
            AfterUnixMs = Due + 10,
            Skipped = { new SkippedRuns { FirstDueUnixMs = Due + 20, LastDueUnixMs = Due + 30, Count = 2, Reason = SkipReason.DataLoss } },
            LostDueUnixMs = { Due + 20, Due + 30 },
        };

        StateGroup.IsRejected(restored.Start(session, Due + 40, report: report), ErrorCode.RunAlreadyStarted);
        restored.Dismiss(Due + 20);
        restored.Report(session, report);

        Assert.Equal(
            [(Due + 40, RunOutcome.Lost, ""), (Due + 30, RunOutcome.Lost, ""), (Due + 10, RunOutcome.Lost, ""), (Due, RunOutcome.Failed, "at Print()")],
            restored.Copy().Failures().Select(failure => (failure.Run.DueUnixMs, failure.Run.Outcome, failure.StackTrace)));
    }

    [Fact]
    public void A_stop_reaches_only_the_specified_run_and_prevents_its_retry()
    {
        Assert.Equal((ErrorCode.Ok, 0), (_jobs.Stop().Result.Error, _jobs.Stop().Result.Token));
        long token = _jobs.Run(_session, Due);
        Assert.Equal(0, _jobs.Stop(token - 1).Result.Token);
        Assert.Empty(_jobs.Log.Effects.ReleasesRequested);

        Assert.Equal(token, _jobs.Stop(token).Result.Token);

        Assert.Equal(token, Assert.Single(_jobs.Log.Effects.ReleasesRequested).Token);
        Assert.Single(_jobs.Log.State.Audit.Entries, entry => entry.Change.Action == "stop-job-run");
        JobGroup copy = _jobs.Copy();
        Assert.True(copy.Info()!.Run.StopRequested);
        copy.End(_session, RunOutcome.Failed, retryAfter: 1);
        Assert.Null(copy.Info()!.Pending);
        copy.Run(_session, Due + 1);
        Assert.False(copy.Info()!.Run.StopRequested);
    }

    [Fact]
    public void A_stopped_run_is_not_restarted_after_a_crash_or_a_recovery()
    {
        _jobs.Run(_session, Due, again: true);
        _jobs.Stop();

        Assert.Null(_jobs.FailOver(Due + 5).Info()!.Pending);
        _jobs.Log.End(_session);
        Assert.Null(_jobs.Info()!.Pending);
    }

    [Fact]
    public void Below_level_14_a_group_behaves_like_the_previous_version()
    {
        JobGroup old = JobGroup.AtLevel(FeatureLevels.JobFailures - 1);
        long session = old.Follow();
        old.Run(session, Due);
        StateGroup.IsRejected(old.Stop(), ErrorCode.InvalidRequest);
        StateGroup.IsRejected(old.Dismiss(Due), ErrorCode.InvalidRequest);
        old.Log.Apply(new Command { RequestRelease = new RequestRelease { Name = JobGroup.Job } });

        // The previous version does not see the stack trace, and therefore cannot reject it.
        Assert.Equal(ErrorCode.Ok, old.End(session, RunOutcome.Failed, retryAfter: 1, trace: LongTrace + "x").Result.Error);

        Assert.Equal((0, 2), (old.Info()!.UnresolvedFailures, old.Info()!.Pending.Attempt));
        Assert.Equal(20, Enumerable.Range(1, 30).Count(i => old.Rerun(i).Result.Error == ErrorCode.Ok));
    }
}
