using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Replica.State.Jobs;

namespace Coordinator.Tests.State;

/// <summary>Tests how the replicated state keeps requested runs, also alongside an earlier version.</summary>
public sealed class JobRunRequestTests
{
    [Fact]
    public void An_instance_that_does_not_know_arguments_neither_sees_nor_starts_a_run_with_one()
    {
        JobGroup jobs = new();
        long session = jobs.Follow();
        long id = Request(jobs, "orders").Token;

        JobInfo watched = Assert.Single(jobs.Reported(session, seenIndex: 0)!.Jobs);
        long due = Assert.Single(watched.PendingWithArgument).DueUnixMs;
        Assert.Equal((null, null), (watched.Pending, jobs.Info()!.Pending));
        jobs.NowMs = due;
        StateGroup.IsRejected(jobs.Start(session, due), ErrorCode.RunAlreadyStarted);

        Assert.Equal(ErrorCode.Ok, Start(jobs, session, id));
        jobs.End(session, RunOutcome.Succeeded);

        // An instance with an outdated view must not start the run again as a scheduled run.
        Assert.Equal(ErrorCode.RunAlreadyStarted, Start(jobs, session, id));
    }

    [Fact]
    public void A_run_with_an_argument_leaves_an_earlier_due_time_to_the_schedule()
    {
        JobGroup jobs = new();
        long session = jobs.Follow();
        long due = jobs.NowMs += 60_000;

        Assert.Equal(ErrorCode.Ok, Start(jobs, session, Request(jobs, "orders").Token));
        jobs.End(session, RunOutcome.Succeeded);

        Assert.Equal(ErrorCode.Ok, jobs.Start(session, due).Result.Error);
    }

    [Fact]
    public void Below_its_feature_level_an_argument_is_rejected_and_a_run_gets_its_ID_when_a_request_joins_it_later()
    {
        JobGroup jobs = JobGroup.AtLevel(FeatureLevels.KnownBefore);
        jobs.Follow();

        Assert.Equal(FeatureLevels.JobRunRequests, FeatureLevels.Required(new Command { ChangeJob = JobRules.RequestRun(JobGroup.Job, "orders") }));
        Assert.Equal(ErrorCode.InvalidRequest, Request(jobs, "orders").Error);
        Assert.Equal(0, Request(jobs, argument: null).Token);

        jobs.Log.Apply(new Command { RaiseFeatureLevel = new RaiseFeatureLevel { Level = FeatureLevels.JobRunRequests } });
        CommandResult joined = Request(jobs, argument: null);

        Assert.Equal((jobs.Log.LastIndex, jobs.Log.LastIndex), (joined.Floor, Assert.Single(jobs.Info()!.AllPending()).RunId));
    }

    [Fact]
    public void Requests_and_outcomes_survive_a_snapshot_and_a_failover()
    {
        JobGroup jobs = new();
        long session = jobs.Follow();
        long[] ids = [.. ((string[])["failed", "running", "waiting"]).Select(argument => Request(jobs, argument).Token)];
        Start(jobs, session, ids[0]);
        jobs.End(session, RunOutcome.Failed, message: "No index.");
        Start(jobs, session, ids[1]);

        JobGroup copy = jobs.Copy(), recovered = jobs.FailOver(jobs.NowMs + 1000).Copy();

        Assert.Equal(ids.Select(id => Read(jobs, id)), ids.Select(id => Read(copy, id)));
        Assert.Equal((jobs.Log.State.Bytes, "failed"), (copy.Log.State.Bytes, Assert.Single(copy.Failures()).Run.Argument));
        Assert.Equal([RequestedRunStage.Failed, RequestedRunStage.Lost, RequestedRunStage.Waiting], ids.Select(id => Read(recovered, id)!.Stage));
    }

    [Fact]
    public void A_job_retains_the_outcomes_of_its_last_100_requests()
    {
        JobGroup jobs = new();
        jobs.Follow();
        List<long> ids = [];
        for (int i = 0; i <= JobRules.RetainedOutcomes; i++)
        {
            ids.Add(Request(jobs, "orders").Token);
            jobs.Cancel();
        }

        Assert.Null(Read(jobs, ids[0]));
        Assert.Equal(RequestedRunStage.Canceled, Read(jobs.Copy(), ids[1])!.Stage);
    }

    [Fact]
    public void A_rerun_is_rejected_after_its_argument_was_discarded()
    {
        JobGroup jobs = new();
        jobs.Follow();
        List<long> dueTimes = [];
        for (int i = 0; i < 3; i++)
        {
            dueTimes.Add(Read(jobs, Request(jobs, "orders").Token)!.DueUnixMs);
            jobs.Cancel();
            jobs.NowMs += 1000;
        }

        jobs.Log.Apply(new Command { TrimRecords = new() { MaxBytes = long.MaxValue, OutcomesPerJob = 2 } });

        StateGroup.IsRejected(jobs.Copy().Rerun(dueTimes[0]), ErrorCode.RunNotFound);
        Assert.Equal(ErrorCode.Ok, jobs.Rerun(dueTimes[1]).Result.Error);
        Assert.Equal(ErrorCode.Ok, jobs.Rerun((dueTimes[0] / 60_000 * 60_000) - 60_000).Result.Error);
    }

    [Fact]
    public void Successful_runs_with_an_argument_do_not_hide_a_failed_scheduled_run()
    {
        JobGroup jobs = new();
        long session = jobs.Follow();
        jobs.Fail(session, jobs.NowMs + 60_000);

        for (int i = 0; i <= JobTable.RetainedRuns; i++)
        {
            Start(jobs, session, Request(jobs, "orders").Token);
            jobs.End(session, RunOutcome.Succeeded);
        }

        Assert.True(jobs.Copy().Info() is { Unrepaired: not null, LastSuccessUs: < 0 });
    }

    [Fact]
    public void A_request_that_joins_a_retry_has_all_retries_available()
    {
        JobGroup jobs = new();
        long session = jobs.Follow();
        Start(jobs, session, Request(jobs, "orders").Token);
        jobs.End(session, RunOutcome.Failed, retryAfter: JobGroup.Minute);

        Request(jobs, "orders");

        Assert.True(Assert.Single(jobs.Info()!.AllPending()) is { Attempt: 2, Failures: 0, WaitUs: 0 });
    }

    private static CommandResult Request(JobGroup jobs, string? argument)
    {
        ChangeJob request = JobRules.RequestRun(JobGroup.Job, argument);
        request.AsOfUnixMs = jobs.NowMs;
        return jobs.Log.Apply(new Command { ChangeJob = request }).Result;
    }

    private static ErrorCode Start(JobGroup jobs, long session, long id)
    {
        AcquireLock claim = JobGroup.Claim(Read(jobs, id)!.DueUnixMs, jobs.Info()!.ScheduleVersion);
        (claim.Run.RunId, claim.Run.AsOfUnixMs) = (id, jobs.NowMs);
        return jobs.Log.Acquire(session, claim).Result.Error;
    }

    private static RequestedRunInfo? Read(JobGroup jobs, long id) =>
        jobs.Log.State.Query(new Query { ListJobs = new ListJobs { Name = JobGroup.Job, RunId = id } }).Jobs.SingleOrDefault()?.RequestedRun;
}
