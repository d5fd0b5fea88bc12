using Coordinator.Contracts;
using Coordinator.Replica.State.Jobs;
using Coordinator.Replica.State.Sessions;

namespace Coordinator.Replica.State.Snapshots;

/// <summary>
/// Reads and writes the snapshot section for scheduled jobs. The section starts with the jobs, ordered by name,
/// including their runs and registered sessions. It then lists the job registrations that were removed because a
/// session lost permission. The section follows the access control section, and is present only if the feature level
/// supports jobs.
/// </summary>
internal static class JobSnapshotSection
{
    /// <summary>The bit in a run's kind that announces the run's ID and argument.</summary>
    private const int HasRunId = 0x80;

    public static void Write(CoordinationState state, SnapshotWriter writer)
    {
        if (state.FeatureLevel < FeatureLevels.Jobs)
            return;
        writer.Int32(state.Jobs.ByName.Count);
        foreach (Job job in state.Jobs.ByName.All())
        {
            Write(job, writer);
            if (state.FeatureLevel >= FeatureLevels.JobReruns)
                WriteMissedRuns(job, writer);
            if (state.FeatureLevel >= FeatureLevels.JobDueTimeLedger)
                Write(job.Ledger, writer);
            if (state.FeatureLevel >= FeatureLevels.JobFailures && job.Run is not null)
                writer.Flag(job.IsStopRequested);
            if (state.FeatureLevel >= FeatureLevels.JobCancellation)
                WriteCanceled(job, writer);
            if (state.FeatureLevel >= FeatureLevels.JobFailureTracking)
                Write(job.DroppedFailures, writer);
            if (state.FeatureLevel >= FeatureLevels.JobRunRequests)
                Write(job.Outcomes, writer);
            if (state.FeatureLevel >= FeatureLevels.DisabledJobs)
                WriteDisabledPeriod(job, writer);
        }
        List<(long Session, SessionJobEntry Job)> lost = [];
        foreach (Session session in state.Sessions.ById.All())
            lost.AddRange((session.Jobs?.All ?? []).Where(job => job.Job is null).Select(job => (session.Id, job)));
        writer.Int32(lost.Count);
        foreach ((long session, SessionJobEntry job) in lost)
        {
            writer.Int64(session);
            writer.Text(job.Name);
            writer.Int64(job.SinceIndex);
        }
    }

    public static void Read(CoordinationState state, SnapshotReader reader)
    {
        if (state.FeatureLevel < FeatureLevels.Jobs)
            return;
        int count = reader.Count("the number of jobs", JobTable.MaxJobs);
        string? previousName = null;
        for (int i = 0; i < count; i++)
        {
            previousName = StateSnapshotSerializer.ReadName(reader, "a job's name", previousName);
            Job job = ReadJob(state, reader, previousName);
            ReadFollowers(state, reader, job);
            if (state.FeatureLevel >= FeatureLevels.JobReruns)
                ReadMissedRuns(state, reader, job);
            if (state.FeatureLevel >= FeatureLevels.JobDueTimeLedger)
                ReadLedger(reader, job.Ledger);
            if (state.FeatureLevel >= FeatureLevels.JobFailures && job.Run is not null)
                job.IsStopRequested = reader.Flag("whether a user has stopped a run");
            if (state.FeatureLevel >= FeatureLevels.JobCancellation)
                ReadCanceled(reader, job);
            if (state.FeatureLevel >= FeatureLevels.JobFailureTracking)
                job.DroppedFailures = ReadDroppedFailures(state, reader);
            if (state.FeatureLevel >= FeatureLevels.JobRunRequests)
                ReadOutcomes(state, reader, job.Outcomes);
            if (state.FeatureLevel >= FeatureLevels.DisabledJobs)
                ReadDisabledPeriod(reader, job);
            state.Jobs.Restore(job);
        }
        ReadLost(state, reader);
    }

    public static void Write(CompletedJobRun past, SnapshotWriter writer)
    {
        Write(past.Run, writer);
        writer.Int64(past.EndedUs);
        writer.Int64(past.EndedMs);
        writer.Byte((byte)past.Outcome);
        writer.Text(past.Message);
    }

    private static void Write(Job job, SnapshotWriter writer)
    {
        writer.Text(job.Name);
        writer.Int64(job.Id);
        writer.Flag(job.Owner is not null);
        if (job.Owner is { } owner)
            writer.Text(owner);
        writer.Text(job.Schedule);
        writer.Int64(job.Version);
        writer.Int64(job.ScheduleSinceMs);
        writer.Int64(job.DueAfterMs);
        writer.Int64(job.SkippedToMs);
        writer.Int64(job.NextDueMs);
        writer.Flag(job.IsPaused);
        writer.Flag(job.IsOnce);
        writer.Int64(job.LastSuccessUs);
        writer.Int64(job.LastUsedUs);
        writer.Int64(job.ChangedIndex);
        writer.Int64(job.DueUs);
        writer.Int32(job.Started.Ranges.Count);
        foreach (TimeRange started in job.Started.Ranges)
        {
            writer.Int64(started.FromMs);
            writer.Int64(started.ToMs);
        }
        writer.Int32(job.Replaced.Count);
        foreach (ulong replaced in job.Replaced)
            writer.Int64((long)replaced);
        writer.Flag(job.Run is not null);
        if (job.Run is { } run)
            Write(run, writer);
        writer.Flag(job.Waiting is not null);
        if (job.Waiting is { } waiting)
        {
            Write(waiting.Due, writer);
            writer.Int64(waiting.NotBeforeUs);
        }
        writer.Int32(job.Past.Count);
        foreach (CompletedJobRun past in job.Past)
            Write(past, writer);
        writer.Int32(job.Followers.Count);
        foreach (JobRegistration follower in job.Followers.Values)
        {
            writer.Int64(follower.Session.Id);
            writer.Int64((long)follower.Schedule);
            writer.Int64(follower.SinceIndex);
        }
    }

    private static void WriteMissedRuns(Job job, SnapshotWriter writer)
    {
        writer.Int64(job.UnknownUntilMs);
        if (job.Waiting is { } waiting)
            writer.Flag(waiting.IsUnknown);
        writer.Int32(job.Requested.Count);
        foreach (WaitingJobRun requested in job.Requested)
        {
            Write(requested.Due, writer);
            writer.Int64(requested.NotBeforeUs);
            writer.Flag(requested.IsUnknown);
        }
        writer.Int32(job.Earlier.Count);
        foreach (PreviousJobSchedule earlier in job.Earlier)
        {
            writer.Text(earlier.Text);
            writer.Int64(earlier.SinceMs);
            writer.Int64(earlier.UntilMs);
        }
    }

    private static void WriteCanceled(Job job, SnapshotWriter writer)
    {
        writer.Int32(job.Canceled.Count);
        foreach (long dueMs in job.Canceled)
            writer.Int64(dueMs);
    }

    private static void WriteDisabledPeriod(Job job, SnapshotWriter writer)
    {
        writer.Int64(job.DisabledFromMs);
        writer.Int64(job.Ledger.DisabledUntilMs);
    }

    private static void Write(DroppedJobFailures dropped, SnapshotWriter writer)
    {
        writer.Int64(dropped.Count);
        writer.Int64(dropped.LatestUs);
    }

    private static void Write(RequestedRunOutcomes outcomes, SnapshotWriter writer)
    {
        writer.Int64(outcomes.DiscardedArgumentMs);
        writer.Int32(outcomes.OldestFirst.Count);
        foreach (RequestedRunOutcome outcome in outcomes.OldestFirst)
        {
            Write(outcome.Run, writer);
            writer.Byte((byte)outcome.Stage);
            writer.Text(outcome.Message);
        }
    }

    private static void Write(DueTimeLedger ledger, SnapshotWriter writer)
    {
        writer.Int64(ledger.LatestMs);
        writer.Int64(ledger.AccountedMs);
        writer.Int64(ledger.QueuedMs);
        writer.Int32(ledger.Skipped.Count);
        foreach (SkippedRange range in ledger.Skipped)
        {
            writer.Int64(range.FirstMs);
            writer.Int64(range.LastMs);
            writer.Int64(range.Count);
            writer.Byte((byte)range.Reason);
        }
    }

    private static void Write(JobRunAttempt due, SnapshotWriter writer)
    {
        writer.Int64(due.DueMs);
        writer.Int32(due.Attempt);
        writer.Byte((byte)((int)due.Kind | (due.RunId == 0 ? 0 : HasRunId)));
        writer.Int32(due.Failures);
        writer.Int32(due.Losses);
        if (due.RunId == 0)
            return;

        writer.Int64(due.RunId);
        writer.Text(due.Argument);
    }

    private static void Write(ActiveJobRun run, SnapshotWriter writer)
    {
        Write(run.Due, writer);
        writer.Int64(run.Token);
        writer.Text(run.Instance);
        writer.Int64(run.StartedUs);
        writer.Int64(run.StartedMs);
        writer.Flag(run.IsAgainIfLost);
    }

    private static Job ReadJob(CoordinationState state, SnapshotReader reader, string name)
    {
        var job = new Job(reader.Int64("a job's log index", 1, state.PublicIndex), name)
        {
            Owner = reader.Flag("whether a job has an owner") ? StateSnapshotSerializer.ReadLabel(reader, "a job's owner") : null,
            Schedule = StateSnapshotSerializer.ReadLabel(reader, "a schedule"),
            Version = reader.Int64("a schedule's version", 1, state.PublicIndex),
            ScheduleSinceMs = ReadTime(reader, "the time at which a schedule was set"),
            DueAfterMs = ReadTime(reader, "the time after which a job is due"),
            SkippedToMs = ReadTime(reader, "the time up to which a job skips missed runs"),
            NextDueMs = ReadTime(reader, "a job's next due time"),
            IsPaused = reader.Flag("whether a job is paused"),
            IsOnce = reader.Flag("whether a job is run by one-time commands"),
            LastSuccessUs = reader.Int64("a job's last success", -1, state.LogTimeUs),
            LastUsedUs = reader.Int64("the time at which a job was last used", 0, state.LogTimeUs),
            ChangedIndex = reader.Int64("a job's last change", 1, state.PublicIndex),
            DueUs = reader.Int64("the time until which a replaced schedule is rejected", state.LogTimeUs, long.MaxValue),
        };
        int started = reader.Count("a job's number of started time ranges", StartedJobRunDueTimes.MaxRanges);
        for (long i = 0, fromMs = 1; i < started; i++)
        {
            var range = new TimeRange(reader.Int64("the start of a started time range", fromMs, AccessRules.UnixMsMax),
                ReadTime(reader, "the end of a started time range"));
            reader.Require(range.FromMs <= range.ToMs, $"job '{name}' has the invalid time range {range.FromMs} to {range.ToMs}.");
            job.Started.Add(range);
            fromMs = range.ToMs + 1;
        }
        int replaced = reader.Count("a number of replaced schedules", JobTable.RetainedSchedules);
        for (int i = 0; i < replaced; i++)
            job.Replaced.Add((ulong)reader.Int64("a replaced schedule"));
        reader.Require(!job.Replaced.Contains(job.ScheduleHash), $"the current schedule of job '{name}' is also listed as replaced.");
        job.Run = reader.Flag("whether a job is running") ? ReadRun(state, reader) : null;
        if (job.Run is { } run && !IsHeld(state, name, run.Token))
            reader.Fail($"job '{name}' is running with token {run.Token}, but its lock is not held with that token.");
        if (reader.Flag("whether a job has a waiting run"))
            job.Waiting = ReadWaiting(state, reader);
        int past = reader.Count("a number of past runs", JobTable.RetainedRuns);
        for (int i = 0; i < past; i++)
            job.Past.Add(ReadPast(state, reader));
        return job;
    }

    private static void ReadMissedRuns(CoordinationState state, SnapshotReader reader, Job job)
    {
        const string IsUnknown = "whether a waiting run might have started";
        job.UnknownUntilMs = ReadTime(reader, "the time up to which a job's runs are unknown");
        if (job.Waiting is { } waiting)
            job.Waiting = waiting with { IsUnknown = reader.Flag(IsUnknown) };
        int requested = reader.Count("a job's number of requested runs", ManualRunQueue.MaxRequested);
        for (int i = 0; i < requested; i++)
            job.Requested.Add(ReadWaiting(state, reader) with { IsUnknown = reader.Flag(IsUnknown) });
        int earlier = reader.Count("a number of earlier schedules", JobTable.RetainedSchedules);
        for (int i = 0; i < earlier; i++)
        {
            job.Earlier.Add(new PreviousJobSchedule(
                StateSnapshotSerializer.ReadLabel(reader, "an earlier schedule"),
                ReadTime(reader, "the time at which an earlier schedule was set"),
                ReadTime(reader, "the time at which a schedule was replaced")));
        }
    }

    private static void ReadCanceled(SnapshotReader reader, Job job)
    {
        int count = reader.Count("a job's number of canceled runs", WaitingRunCanceler.MaxRemembered);
        for (int i = 0; i < count; i++)
            job.Canceled.Add(ReadTime(reader, "a canceled run's due time"));
    }

    private static void ReadDisabledPeriod(SnapshotReader reader, Job job)
    {
        job.DisabledFromMs = ReadTime(reader, "the time from which a job is disabled");
        job.Ledger.DisabledUntilMs = ReadTime(reader, "the time at which a job was last enabled");
    }

    private static DroppedJobFailures ReadDroppedFailures(CoordinationState state, SnapshotReader reader) => new(
        reader.Int64("a job's number of dropped failures", 0, long.MaxValue - 1),
        reader.Int64("the time at which a failure was last dropped", 0, state.LogTimeUs));

    private static void ReadOutcomes(CoordinationState state, SnapshotReader reader, RequestedRunOutcomes outcomes)
    {
        outcomes.DiscardedArgumentMs = ReadTime(reader, "the due time of a job's last discarded argument");
        int count = reader.Count("a job's number of outcomes", JobRules.RetainedOutcomes);
        for (int i = 0; i < count; i++)
        {
            var outcome = new RequestedRunOutcome(
                ReadDue(state, reader),
                (RequestedRunStage)reader.Byte("a requested run's outcome"),
                StateSnapshotSerializer.ReadLabel(reader, "a requested run's message"));
            reader.Require(Enum.IsDefined(outcome.Stage), $"a requested run has the unknown outcome {(int)outcome.Stage}.");
            reader.Require(outcome.Run.RunId != 0 && outcomes.Find(outcome.Run.RunId) is null, $"the run ID {outcome.Run.RunId} is missing or repeated.");
            outcomes.Record(outcome);
        }
    }

    private static void ReadLedger(SnapshotReader reader, DueTimeLedger ledger)
    {
        ledger.LatestMs = ReadTime(reader, "a job's latest recorded due time");
        ledger.AccountedMs = ReadTime(reader, "the time up to which a job's due times are recorded");
        ledger.QueuedMs = ReadTime(reader, "a job's queued due time");
        int count = reader.Count("a job's number of skipped ranges", DueTimeLedger.RetainedRanges);
        for (int i = 0; i < count; i++)
        {
            var range = new SkippedRange(
                ReadTime(reader, "the first skipped due time"),
                ReadTime(reader, "the last skipped due time"),
                reader.Int64("a number of skipped runs", 1, long.MaxValue),
                (SkipReason)reader.Byte("the reason for skipped runs"));
            reader.Require(Enum.IsDefined(range.Reason), $"runs were skipped for the unknown reason {(int)range.Reason}.");
            ledger.Skipped.Add(range);
        }
    }

    private static WaitingJobRun ReadWaiting(CoordinationState state, SnapshotReader reader) =>
        new(ReadDue(state, reader), reader.Int64("a waiting run's earliest start", 0, long.MaxValue));

    private static JobRunKind ReadKind(CoordinationState state, SnapshotReader reader, out bool hasRunId)
    {
        int stored = reader.Byte("a run's kind");
        hasRunId = state.FeatureLevel >= FeatureLevels.JobRunRequests && (stored & HasRunId) != 0;
        var kind = (JobRunKind)(hasRunId ? stored - HasRunId : stored);
        reader.Require(
            kind <= (state.FeatureLevel >= FeatureLevels.JobReruns ? JobRunKind.Rerun : JobRunKind.Manual), $"a run has the unknown kind {(int)kind}.");
        return kind;
    }

    private static bool IsHeld(CoordinationState state, string name, long token) =>
        state.Grants.Find(HoldingKind.Lock, name)?.Holders.Any(part => part.Claim.Token == token) == true;

    private static JobRunAttempt ReadDue(CoordinationState state, SnapshotReader reader) => new(
        ReadTime(reader, "a run's due time"),
        reader.Count("a run's attempt", int.MaxValue),
        ReadKind(state, reader, out bool hasRunId),
        reader.Count("a run's failure count", int.MaxValue),
        reader.Count("a run's loss count", int.MaxValue),
        hasRunId ? reader.Int64("a run's ID", 1, state.PublicIndex) : 0,
        hasRunId ? StateSnapshotSerializer.ReadLabel(reader, "a run's argument") : "");

    private static ActiveJobRun ReadRun(CoordinationState state, SnapshotReader reader) => new(
        ReadDue(state, reader),
        reader.Int64("a run's token", 1, state.PublicIndex),
        StateSnapshotSerializer.ReadLabel(reader, "a run's instance"),
        reader.Int64("a run's start in log time", 0, state.LogTimeUs),
        ReadTime(reader, "a run's start in Unix time"),
        reader.Flag("whether a lost run is restarted"));

    public static CompletedJobRun ReadPast(CoordinationState state, SnapshotReader reader)
    {
        var past = new CompletedJobRun(
            ReadRun(state, reader),
            reader.Int64("a run's end in log time", 0, state.LogTimeUs),
            ReadTime(reader, "a run's end in Unix time"),
            (RunOutcome)reader.Byte("a run's outcome"),
            StateSnapshotSerializer.ReadLabel(reader, "a run's message"));
        reader.Require(Enum.IsDefined(past.Outcome), $"a run has the unknown outcome {(int)past.Outcome}.");
        return past;
    }

    private static void ReadFollowers(CoordinationState state, SnapshotReader reader, Job job)
    {
        int count = reader.Count("a job's number of followers", state.Sessions.Count);
        long previousId = 0;
        for (int i = 0; i < count; i++)
        {
            long id = reader.Int64("a job's follower", previousId + 1, state.PublicIndex);
            if (state.Sessions.Find(id) is not { } session)
            {
                reader.Fail($"job '{job.Name}' is followed by session {id}, which does not exist.");
                return;
            }
            reader.Require(session.Jobs is null || session.Jobs.Count < JobTable.MaxFollowed, $"session {id} exceeds the limit on followed jobs.");
            job.Followers.Add(id, new JobRegistration(
                session, (ulong)reader.Int64("a follower's schedule"), reader.Int64("the index at which a follower registered a job", 1, state.PublicIndex)));
            previousId = id;
        }
    }

    private static void ReadLost(CoordinationState state, SnapshotReader reader)
    {
        int count = reader.Count("the number of jobs that sessions have lost", int.MaxValue);
        (long Id, string Name) previous = default;
        for (int i = 0; i < count; i++)
        {
            long id = reader.Int64("a session that has lost a job", Math.Max(1, previous.Id), state.PublicIndex);
            string name = StateSnapshotSerializer.ReadName(reader, "a lost job's name", id == previous.Id ? previous.Name : null);
            long sinceIndex = reader.Int64("the index at which a job was lost", 1, state.PublicIndex);
            if (state.Sessions.Find(id) is not { } session || session.Jobs?.Contains(name) == true || session.Jobs?.Count >= JobTable.MaxFollowed)
            {
                reader.Fail($"the record that session {id} lost job '{name}' is inconsistent.");
                return;
            }
            (session.Jobs ??= new()).Set(new SessionJobEntry(name, Job: null, sinceIndex));
            previous = (id, name);
        }
    }

    private static long ReadTime(SnapshotReader reader, string field) => reader.Int64(field, 0, AccessRules.UnixMsMax);
}
