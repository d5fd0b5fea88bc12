using Coordinator.Replica.State.Sessions;

namespace Coordinator.Replica.State.Jobs;

/// <summary>
/// A scheduled job. The Raft group treats the schedule as opaque text. The sessions that have registered the job
/// compute when a run is due. These sessions are called the job's followers. A session starts a run by acquiring the
/// lock that has the same name as the job.
/// </summary>
/// <remarks>
/// The job has a <see cref="Run"/> only while that lock is held with the run's fencing token. The current schedule is
/// never in the list of replaced schedules. If the last session with the current schedule expires, its application
/// instance may still reconnect. The job therefore keeps rejecting replaced schedules until
/// <see cref="ExpiringItem.DueUs"/>.
/// </remarks>
internal sealed class Job(long id, string name) : ExpiringItem(id)
{
    /// <summary>The value of <see cref="DisabledFromMs"/> after the last enabled instance has crashed.</summary>
    public const long NeverMs = Contracts.AccessRules.UnixMsMax;

    private string _schedule = "";

    public string Name { get; } = name;

    public string Schedule
    {
        get => _schedule;
        set => (_schedule, ScheduleHash) = (value, StateHash.Of(value));
    }

    public ulong ScheduleHash { get; private set; }

    /// <summary>Whether the job runs only on request. This is the only schedule that the group recognizes.</summary>
    public bool IsManual => Schedule == Contracts.JobStatusRules.ManualSchedule;

    /// <summary>The index of the entry that set the current schedule.</summary>
    public long Version { get; set; }

    /// <summary>
    /// The Unix time at which the current schedule was set, by the leader's clock. Log time is unsuitable, because it
    /// pauses while the cluster is unavailable.
    /// </summary>
    public long ScheduleSinceMs { get; set; }

    /// <summary>The hashes of the previous schedules, with the most recently replaced one last.</summary>
    public List<ulong> Replaced { get; } = [];

    /// <summary>
    /// The replaced schedules that were in effect after <see cref="SettledMs"/>, oldest first. The followers compute
    /// from them which runs were missed before a schedule change.
    /// </summary>
    public List<PreviousJobSchedule> Earlier { get; } = [];

    /// <summary>
    /// The identity that first registered the job, or <see langword="null"/> for an operator, which has no quotas.
    /// </summary>
    public string? Owner { get; init; }

    /// <summary>
    /// Only runs that are due after this Unix time can be started. It is derived from <see cref="SkippedToMs"/>,
    /// <see cref="Started"/> and the leader's clock. It is 0 in a restored group until a command supplies that clock.
    /// </summary>
    public long DueAfterMs { get; set; }

    /// <summary>
    /// The Unix time up to which missed runs are skipped. It is set when the job is first registered and when it is
    /// resumed after a pause or enabled again.
    /// </summary>
    public long SkippedToMs { get; set; }

    /// <summary>
    /// The Unix time up to which runs might have started in log entries that the group has lost, or 0 if it lost none.
    /// </summary>
    public long UnknownUntilMs { get; set; }

    /// <summary>The due times of the runs that have been started, in Unix time.</summary>
    public StartedJobRunDueTimes Started { get; } = new();

    public DueTimeLedger Ledger { get; } = new();

    /// <summary>The Unix time up to which no due time remains to be started or reported as skipped.</summary>
    public long SettledMs => Ledger.AccountedMs == 0 ? DueAfterMs : Math.Min(DueAfterMs, Ledger.AccountedMs);

    /// <summary>The Unix time of the next run for display, or 0 if there is none.</summary>
    public long NextDueMs { get; set; }

    public bool IsPaused { get; set; }

    /// <summary>
    /// Whether the job is registered and run by short-lived processes, such as crontab commands, that do not stay
    /// connected between runs.
    /// </summary>
    public bool IsOnce { get; set; }

    /// <summary>The current run, or <see langword="null"/> if none is in progress.</summary>
    public ActiveJobRun? Run { get; set; }

    /// <summary>Whether a user has requested that <see cref="Run"/> stop. No further attempt then follows.</summary>
    public bool IsStopRequested { get; set; }

    /// <summary>
    /// A further attempt of a scheduled run, or the manual run that replaced it, or <see langword="null"/> if there is
    /// none.
    /// </summary>
    public WaitingJobRun? Waiting { get; set; }

    /// <summary>
    /// The waiting runs that are <see cref="JobRunAttempt.IsAdditional"/>, in the order of their arrival.
    /// </summary>
    public List<WaitingJobRun> Requested { get; } = [];

    /// <summary>All waiting runs, with those that a user requested first. Each has a different due time.</summary>
    public IEnumerable<WaitingJobRun> AllWaiting => Waiting is null ? Requested : Requested.Append(Waiting);

    /// <summary>The due times of canceled runs that an instance could otherwise still start, oldest first.</summary>
    public List<long> Canceled { get; } = [];

    public DroppedJobFailures DroppedFailures { get; set; }

    public RequestedRunOutcomes Outcomes { get; } = new();

    /// <summary>The past runs, oldest first.</summary>
    public List<CompletedJobRun> Past { get; } = [];

    /// <summary>The job's part of <see cref="StateSizeEstimator.TrimmableRunBytes"/>. It is not replicated.</summary>
    public TrimmableJobHistory Trimmable { get; set; }

    /// <summary>The log time of the last successful run, or -1 if there was none.</summary>
    public long LastSuccessUs { get; set; } = -1;

    /// <summary>The log time at which a session last registered the job, ran it or ended its registration.</summary>
    public long LastUsedUs { get; set; }

    /// <summary>
    /// The index of the last log entry that made a change to the job that the registered sessions must be notified of.
    /// </summary>
    public long ChangedIndex { get; set; }

    /// <summary>The sessions that have registered the job, by session ID.</summary>
    public SortedDictionary<long, JobRegistration> Followers { get; } = [];

    /// <summary>The number of <see cref="Followers"/> that have not disabled the job.</summary>
    public int EnabledFollowers { get; set; }

    /// <summary>
    /// The Unix time from which the job counts as disabled instead of unavailable, or 0. It is reset when an instance
    /// enables the job, and outlasts the sessions of the instances that have disabled it.
    /// </summary>
    public long DisabledFromMs { get; set; }

    /// <summary>Whether the job has instances, and all of them have disabled it.</summary>
    public bool IsDisabled => DisabledFromMs is not (0 or NeverMs) && Followers.Count > 0;

    /// <summary>The number of sessions that have registered the job with its current schedule.</summary>
    public int PresentFollowers { get; set; }

    /// <summary>
    /// Whether the current schedule is in use, either by a live session or by a recently expired session whose
    /// application instance may reconnect. While the schedule is in use, a session cannot switch the job back to an
    /// earlier schedule.
    /// </summary>
    public bool IsFollowed => PresentFollowers > 0 || DueUs != long.MaxValue;

    /// <summary>Whether the job was defined by application instances, but none defines it anymore.</summary>
    public bool IsAbandoned => !IsOnce && !IsDisabled && EnabledFollowers == 0 && Run is null;

    public WaitingJobRun? FindWaiting(long dueMs) => AllWaiting.FirstOrDefault(waiting => waiting.Due.DueMs == dueMs);

    /// <summary>
    /// Adds a waiting run. A retry is dropped if a manual run occupies <see cref="Waiting"/> and the retry belongs
    /// there too.
    /// </summary>
    public void AddWaiting(WaitingJobRun waiting)
    {
        if (waiting.Due.IsAdditional)
            Requested.Add(waiting);
        else if (Waiting is null)
            Waiting = waiting;
        else
            Ledger.Dropped(waiting, Contracts.SkipReason.Missed);
    }

    public void DropWaiting(Contracts.SkipReason reason)
    {
        Ledger.Dropped(Waiting, reason);
        Waiting = null;
    }

    public void RemoveWaiting(Predicate<JobRunAttempt> match)
    {
        Requested.RemoveAll(waiting => match(waiting.Due));
        if (Waiting is not null && match(Waiting.Due))
            Waiting = null;
    }

    /// <summary>
    /// Returns the last attempt of the latest scheduled run if that attempt was unsuccessful and final. An additional
    /// run for another due time does not repair the run. Resuming the job dismisses it.
    /// </summary>
    public CompletedJobRun? FindUnrepaired()
    {
        if (Run is { Due.IsAdditional: false } || Waiting is not null || Past.FindLast(past => !past.Run.Due.IsAdditional) is not { } latest)
            return null;

        long dueMs = latest.Run.Due.DueMs;
        CompletedJobRun last = Past.FindLast(past => past.Run.Due.DueMs == dueMs)!;
        bool precedesResume = dueMs <= SkippedToMs;
        if (last.Outcome == Contracts.RunOutcome.Succeeded || precedesResume)
            return null;

        bool hasAnotherAttempt = Run?.Due.DueMs == dueMs || FindWaiting(dueMs) is not null;
        return hasAnotherAttempt ? null : last;
    }
}

/// <summary>A schedule that applies to the due times after <paramref name="SinceMs"/> until it was replaced.</summary>
internal sealed record PreviousJobSchedule(string Text, long SinceMs, long UntilMs);

/// <summary>The reason for a run. Snapshots store these values.</summary>
internal enum JobRunKind : byte
{
    Scheduled = 0,

    /// <summary>
    /// A manual run that replaces any retry. It is the only kind of manual run below feature level 11.
    /// </summary>
    Manual = 1,

    /// <summary>A manual run that leaves the retries of other runs in place.</summary>
    Extra = 2,

    /// <summary>
    /// A run for a due time that a user specified, or a run with an argument. No other run replaces it.
    /// </summary>
    Rerun = 3,
}

/// <summary>A session that has registered a job. Its instance can run the job unless it has disabled it.</summary>
/// <param name="Schedule">
/// The hash of the schedule that the session registered, which is not necessarily the job's current schedule.
/// </param>
/// <param name="SinceIndex">The index of the log entry in which the session registered the job.</param>
internal sealed record JobRegistration(Session Session, ulong Schedule, long SinceIndex)
{
    /// <summary>The schedule of a session that has disabled the job. No job can have the empty schedule.</summary>
    public static readonly ulong NoSchedule = StateHash.Of("");

    public bool IsEnabled => Schedule != NoSchedule;
}

/// <summary>Identifies one attempt of a job run.</summary>
/// <param name="DueMs">
/// The due time in Unix milliseconds. Together with the attempt number, it uniquely identifies the attempt.
/// </param>
/// <param name="Attempt">The attempt number, starting at 1.</param>
/// <param name="Failures">The number of earlier attempts that failed or were stopped.</param>
/// <param name="Losses">
/// The number of consecutive attempts directly before this one that ended without a result, for example because their
/// instance died.
/// </param>
/// <param name="RunId">The index of the entry that requested the run, or 0. All attempts and reruns share it.</param>
/// <param name="Argument">The argument of a requested run, or an empty string.</param>
internal readonly record struct JobRunAttempt(
    long DueMs, int Attempt, JobRunKind Kind, int Failures = 0, int Losses = 0, long RunId = 0, string Argument = "")
{
    /// <summary>Whether the run has an argument, and therefore does not do the work of a scheduled run.</summary>
    public bool HasArgument => Argument.Length > 0;

    /// <summary>Whether the run was requested manually instead of by the schedule.</summary>
    public bool IsManual => Kind != JobRunKind.Scheduled;

    /// <summary>Whether the run waits alongside other runs instead of replacing them.</summary>
    public bool IsAdditional => Kind is JobRunKind.Extra or JobRunKind.Rerun;

    /// <summary>Returns the size of the ID and the argument in a snapshot.</summary>
    public int CountRequestBytes() => RunId == 0 ? 0 : sizeof(long) + sizeof(int) + System.Text.Encoding.UTF8.GetByteCount(Argument);

    /// <summary>Hashes the due time, and the ID and argument if the run has them.</summary>
    public void AddTo(ref StateHash hash)
    {
        hash.Add(DueMs);
        if (RunId == 0)
            return;

        hash.Add(RunId);
        hash.Add(Argument);
    }
}

/// <summary>A run that is waiting to be started.</summary>
/// <param name="NotBeforeUs">The earliest start, in log time.</param>
/// <param name="IsUnknown">Whether the attempt might have started in log entries that the group has lost.</param>
internal sealed record WaitingJobRun(JobRunAttempt Due, long NotBeforeUs, bool IsUnknown = false);

/// <summary>A run in progress.</summary>
/// <param name="Token">The token of the run's lock.</param>
/// <param name="Instance">The holder's label.</param>
/// <param name="StartedUs">The start in log time.</param>
/// <param name="StartedMs">The start in Unix time, by the leader's clock.</param>
/// <param name="IsAgainIfLost">Whether another instance restarts the run if its holder dies.</param>
internal sealed record ActiveJobRun(JobRunAttempt Due, long Token, string Instance, long StartedUs, long StartedMs, bool IsAgainIfLost);

/// <summary>A run that has ended.</summary>
/// <param name="EndedUs">The end in log time.</param>
/// <param name="EndedMs">The end in Unix time by the leader's clock, or 0 if no result was reported.</param>
internal sealed record CompletedJobRun(ActiveJobRun Run, long EndedUs, long EndedMs, Contracts.RunOutcome Outcome, string Message);
