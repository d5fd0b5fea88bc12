using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>Tests how a group cancels waiting runs, also for instances with an outdated view.</summary>
public sealed class JobCancelWaitingTests
{
    private const long Due = 2_000_000;

    private readonly JobGroup _jobs = new();
    private readonly long _session;

    public JobCancelWaitingTests() => _session = _jobs.Follow();

    [Fact]
    public void Retries_reruns_and_requested_runs_are_canceled_and_the_failure_stays()
    {
        _jobs.Run(_session, Due);
        _jobs.End(_session, RunOutcome.Failed, retryAfter: 0);
        _jobs.Rerun(Due - 1);
        _jobs.Rerun(Due - 2);
        _jobs.RunExtra();
        long seen = _jobs.Log.LastIndex;

        Assert.Equal((1, 3, 0), (_jobs.Cancel(Due - 1).Result.Token, _jobs.Cancel().Result.Token, _jobs.Cancel().Result.Token));

        Assert.Null(Assert.Single(_jobs.Reported(_session, seen)!.Jobs).Pending);
        Assert.False(Assert.Single(_jobs.Failures()).Retrying);
        Assert.Equal(2, _jobs.Log.State.Audit.Entries.Count(entry => entry.Change.Action == "cancel-job-runs"));
        StateGroup.IsRejected(_jobs.Start(_session, Due), ErrorCode.RunAlreadyStarted);
        StateGroup.IsRejected(_jobs.Start(_session, Due - 1), ErrorCode.RunAlreadyStarted);
    }

    [Theory]
    [InlineData("live")]
    [InlineData("snapshot")]
    [InlineData("failover")]
    public void An_outdated_request_cannot_start_a_canceled_run_as_a_scheduled_run(string origin)
    {
        _jobs.NowMs = Due;
        _jobs.RunExtra();
        _jobs.Cancel();
        JobGroup jobs = origin switch
        {
            "snapshot" => _jobs.Copy(),
            "failover" => _jobs.FailOver(Due + 1),
            _ => _jobs,
        };
        long session = jobs.Follow();

        StateGroup.IsRejected(jobs.Start(session, Due), ErrorCode.RunAlreadyStarted);

        // An instance whose schedule is due at the same time learns that it can move on.
        JobInfo job = jobs.Info()!;
        Assert.Equal((Due, SkipReason.Canceled, 0), (job.DueAfterUnixMs, Assert.Single(job.Skipped).Reason, job.Runs.Count));
        jobs.Run(session, Due + 60_000);
    }

    [Fact]
    public void An_outdated_request_does_not_skip_an_earlier_scheduled_run()
    {
        _jobs.NowMs = Due;
        _jobs.RunExtra();
        _jobs.Cancel();
        DueTimeReport report = ReportOf(Due - 10, SkipReason.Overlap);

        StateGroup.IsRejected(_jobs.Start(_session, Due, report: report), ErrorCode.RunAlreadyStarted);

        Assert.Empty(_jobs.Info()!.Skipped);
        _jobs.Run(_session, Due - 10);
    }

    [Fact]
    public void A_canceled_run_can_be_requested_again()
    {
        _jobs.NowMs = Due;
        _jobs.Rerun(Due);
        _jobs.Cancel();

        _jobs.Rerun(Due);

        Assert.Equal(ErrorCode.Ok, _jobs.Start(_session, Due).Result.Error);
    }

    [Theory]
    [InlineData(false, SkipReason.Canceled)]
    [InlineData(true, SkipReason.Missed)]
    internal void A_canceled_run_that_never_reached_an_instance_is_listed_as_skipped(bool becomesRerun, SkipReason reason)
    {
        _jobs.Run(_session, Due);
        _jobs.Log.Apply(new Command { SessionId = _session, ReleaseLock = new ReleaseLock { Name = JobGroup.Job, Unused = true } });
        if (becomesRerun)
            _jobs.Rerun(Due);

        _jobs.Cancel();

        SkippedRuns skipped = Assert.Single(_jobs.Copy().Info()!.Skipped);
        Assert.Equal((Due, reason), (skipped.FirstDueUnixMs, skipped.Reason));
    }

    [Fact]
    public void An_instance_cannot_report_a_cancellation()
    {
        _jobs.NowMs = Due;

        StateGroup.IsRejected(_jobs.Report(_session, ReportOf(Due, SkipReason.Canceled)), ErrorCode.InvalidRequest);
    }

    [Fact]
    public void Below_level_15_a_waiting_run_cannot_be_canceled()
    {
        JobGroup old = JobGroup.AtLevel(FeatureLevels.JobCancellation - 1);
        old.Follow();
        old.RunExtra();

        StateGroup.IsRejected(old.Cancel(), ErrorCode.InvalidRequest);

        Assert.True(old.Info()!.Pending.AskedFor);
    }

    private DueTimeReport ReportOf(long dueMs, SkipReason reason) => new()
    {
        ScheduleVersion = _jobs.Info()!.ScheduleVersion,
        AfterUnixMs = _jobs.Info()!.DueAfterUnixMs,
        Skipped = { new SkippedRuns { FirstDueUnixMs = dueMs, LastDueUnixMs = dueMs, Count = 1, Reason = reason } },
    };
}
