using Coordinator.Contracts;

namespace Coordinator.Tests.Contracts;

/// <summary>Tests the validation of job commands that does not depend on the replicated state.</summary>
public sealed class JobRulesTests
{
    private static readonly long DayUs = (long)Limits.HoldMax.TotalMicroseconds;

    [Fact]
    public void A_request_that_starts_a_job_run_must_acquire_a_single_exclusive_lock_without_waiting()
    {
        Expect(ErrorCode.Ok, Claim(_ => { }));
        Expect(ErrorCode.Ok, Claim(claim => (claim.MaxHoldUs, claim.LockDelayUs, claim.Concurrent, claim.Label) = (1, 1, true, "host")));
        foreach (Action<AcquireLock> change in (Action<AcquireLock>[])
        [
            claim => claim.WaitUs = 1, claim => claim.WaitUs = -1, claim => claim.Shared = true, claim => claim.Upgrade = true,
            claim => (claim.Shared, claim.Upgrade, claim.Upgradeable) = (true, true, true), claim => claim.Reentrant = true, claim => claim.Kept = true,
            claim => claim.Also.Add(new AlsoAcquire { Name = "b" }), claim => claim.AtLeastUs = 1, claim => claim.Kind = HoldingKind.Election,
            claim => claim.Value = "", claim => claim.Value = "other", claim => claim.Value = CommandRules.HeldAtLeastValue,
            claim => claim.Run.ScheduleVersion = 0, claim => claim.Run.DueUnixMs = 0, claim => claim.Run.DueUnixMs = AccessRules.UnixMsMax + 1,
            claim => claim.Run.NextDueUnixMs = -1,
            // A request that starts a job run carries a marker in its Value field. A server version that does not know
            // the Run field sees only that marker and must reject the request.
            claim => claim.Run = null,
        ])
        {
            Expect(ErrorCode.InvalidRequest, Claim(change));
        }
    }

    [Fact]
    public void An_invalid_job_run_result_is_rejected()
    {
        Expect(ErrorCode.Ok, End(new RunResult { Outcome = RunOutcome.Failed, Message = new string('m', 256), RetryAfterUs = DayUs }));
        Expect(ErrorCode.Ok, End(new RunResult { Outcome = RunOutcome.Stopped, RetryAfterUs = 0 }));
        Expect(ErrorCode.InvalidRequest, End(new RunResult { Outcome = RunOutcome.Failed, Message = new string('m', 257) }));
        Expect(ErrorCode.InvalidRequest, End(new RunResult { Message = "a\nb" }));
        Expect(ErrorCode.InvalidRequest, End(new RunResult { Outcome = (RunOutcome)9 }));
        Expect(ErrorCode.InvalidHoldTime, End(new RunResult { Outcome = RunOutcome.Failed, RetryAfterUs = DayUs + 1 }));
        Expect(ErrorCode.InvalidHoldTime, End(new RunResult { Outcome = RunOutcome.Failed, RetryAfterUs = -1 }));
        foreach (RunOutcome outcome in (RunOutcome[])[RunOutcome.Lost, RunOutcome.Succeeded, RunOutcome.HandedOver])
            Expect(ErrorCode.InvalidRequest, End(new RunResult { Outcome = outcome, RetryAfterUs = 0 }));
        Expect(ErrorCode.InvalidRequest, new Command
        {
            SessionId = 1,
            ReleaseLock = new ReleaseLock { Kind = HoldingKind.Election, Name = "a", Result = new RunResult() },
        });
    }

    [Fact]
    public void A_job_requires_a_valid_name_a_schedule_of_at_most_1_KiB_and_a_session()
    {
        Expect(ErrorCode.Ok, Put(new string('s', 1024)));
        Expect(ErrorCode.InvalidRequest, Put(new string('s', 1025)));
        Expect(ErrorCode.InvalidRequest, Put(""));
        Expect(ErrorCode.InvalidName, Put("s", name: "a//b"));
        Expect(ErrorCode.InvalidRequest, Put("s", session: 0));
        Expect(ErrorCode.Ok, new Command { ChangeJob = new ChangeJob { Name = "a", Change = JobChange.Pause } });
        Expect(ErrorCode.InvalidRequest, new Command { ChangeJob = new ChangeJob { Name = "a" } });
        Expect(ErrorCode.InvalidRequest, new Command { ChangeJob = new ChangeJob { Name = "a", Change = (JobChange)9 } });
    }

    private static Command Claim(Action<AcquireLock> change)
    {
        var claim = new AcquireLock { Name = "a", Value = JobRules.RunValue, Run = new StartRun { ScheduleVersion = 1, DueUnixMs = 1 } };
        change(claim);
        return new Command { SessionId = 1, AcquireLock = claim };
    }

    private static Command End(RunResult result) => new() { SessionId = 1, ReleaseLock = new ReleaseLock { Name = "a", Result = result } };

    private static Command Put(string schedule, string name = "a", long session = 1) =>
        new() { SessionId = session, PutJob = new PutJob { Name = name, Schedule = schedule } };

    private static void Expect(ErrorCode expected, Command command) =>
        Assert.Equal(expected, CommandRules.Check(command)?.Code ?? ErrorCode.Ok);
}
