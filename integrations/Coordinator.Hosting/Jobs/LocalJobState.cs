using Coordinator.Contracts;
using Coordinator.Hosting.Jobs.Planning;

namespace Coordinator.Hosting.Jobs;

/// <summary>
/// This instance's view of one job, which consists of its own schedule and the latest state from the cluster. This
/// class is thread-safe.
/// </summary>
internal sealed class LocalJobState(string name, ScheduledJobOptions options, JobSchedule schedule)
{
    private static readonly TimeSpan NewsTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The interval between attempts to correct a job's state in the cluster. A correction is needed when an incorrect
    /// clock has scheduled the next run too far in the future.
    /// </summary>
    private static readonly TimeSpan CorrectionPause = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The largest difference between two clocks that is attributed to drift. A larger difference means that one of the
    /// clocks is wrong.
    /// </summary>
    private static readonly TimeSpan MaxClockSkew = TimeSpan.FromMinutes(5);

    /// <summary>The smallest step back that counts as a correction of this instance's clock.</summary>
    private static readonly TimeSpan MinClockStep = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private volatile ScheduledJobOptions _options = options;
    private volatile JobSchedule _schedule = schedule;
    private volatile bool _isWorkAllowed = true;
    private volatile string? _failure;
    private volatile bool _waitsForSlot;
    private volatile bool _isRegisteredAsDisabled;
    private TaskCompletionSource _changed = NewSignal();
    private LeaderClockOffset _clock = new();
    private JobInfo? _info;
    private DateTimeOffset _reportedAt;
    private DateTimeOffset _runningSince;
    private DateTimeOffset _startedUpTo;
    private DateTimeOffset _notBefore;
    private (long Token, DateTimeOffset? At)? _lastEnd;
    private JobRunInfo? _lastLost;
    private DateTimeOffset? _succeededAt;
    private (long Version, DateTimeOffset At) _scheduleSince;
    private long _unknownUntilMs;
    private bool _isNextDueStale;
    private long _lastToken;
    private long _endedToken;
    private bool _runsLocally;
    private bool _isPut;
    private bool _isScheduleNew;
    private DateTimeOffset _putAt;
    private DateTimeOffset _latestOwn;
    private bool _isClockCorrected;
    private (long First, long Last) _queued;
    private CancellationToken _clientSessionLost;

    public string Name { get; } = name;

    /// <summary>The partition that the job runs for, or <see langword="null"/> if it has no partition source.</summary>
    public JobPartition? Partition { get; init; }

    /// <summary>The name under which the application registered the job, which all its partitions share.</summary>
    public string RegisteredName => Partition is null ? Name : Name[..^(Partition.Name.Length + 1)];

    public ScheduledJobOptions Options => _options;

    public JobSchedule Schedule => _schedule;

    /// <summary>Whether this instance is configured to run the job.</summary>
    public bool IsEnabled => _isWorkAllowed && Options.Enabled;

    /// <summary>
    /// Whether the job's own option disables it. An instance without background work leaves the job to other instances,
    /// and a suspended job has to make up its runs, so neither counts.
    /// </summary>
    public bool IsDisabledByOption => _isWorkAllowed && Options is { Enabled: false, SuspensionReason: null };

    /// <summary>Whether the cluster has confirmed that this instance's registration is a disabled one.</summary>
    public bool IsRegisteredAsDisabled
    {
        get => _isRegisteredAsDisabled;
        set => _isRegisteredAsDisabled = value;
    }

    /// <summary>Whether a run is in progress on this instance.</summary>
    public bool RunsLocally
    {
        get
        {
            lock (_gate)
                return _runsLocally;
        }
    }

    /// <summary>
    /// The error that currently prevents this instance from registering or starting the job, or <see langword="null"/>.
    /// </summary>
    public string? Failure
    {
        get => _failure;
        set => _failure = value;
    }

    /// <summary>Whether a due run is waiting because this instance has reached its limit on concurrent runs.</summary>
    public bool WaitsForSlot
    {
        get => _waitsForSlot;
        set => _waitsForSlot = value;
    }

    /// <summary>A sentence for the log that explains why a lost run is not restarted.</summary>
    public string AfterLastLoss => Options.OnLostRun == LostRun.StartAgain
        ? $"The run is abandoned because all {nameof(ScheduledJobOptions.Restarts)} have been used."
        : $"The run is abandoned because {nameof(ScheduledJobOptions.OnLostRun)} is GiveUp.";

    /// <summary>The session in which this instance registered the job, or 0 if there is none.</summary>
    public long Session { get; set; }

    /// <summary>
    /// If the job's runs have their own session, a token that is canceled when the client's session is lost. That loss
    /// reveals an outage long before a run is lost.
    /// </summary>
    public CancellationToken ClientSessionLost
    {
        get
        {
            lock (_gate)
                return _clientSessionLost;
        }
        set
        {
            lock (_gate)
                _clientSessionLost = value;
        }
    }

    /// <summary>A task that completes at the next change to this state.</summary>
    public Task Changed
    {
        get
        {
            lock (_gate)
                return _changed.Task;
        }
    }

    /// <summary>The latest state from the cluster, or <see langword="null"/> if none has arrived yet.</summary>
    public JobInfo? Info
    {
        get
        {
            lock (_gate)
                return _info;
        }
    }

    private JobPlanRules Rules => new(Options.OnMissedRuns, Options.OnOverlap);

    /// <summary>Applies reloaded options.</summary>
    public void Configure(ScheduledJobOptions newOptions, JobSchedule newSchedule)
    {
        lock (_gate)
        {
            _isScheduleNew |= newSchedule.Text != Schedule.Text;
            (_options, _schedule) = (newOptions, newSchedule);
        }
        Signal();
    }

    public void AllowBackgroundWork(bool isAllowed)
    {
        _isWorkAllowed = isAllowed;
        Signal();
    }

    /// <summary>
    /// Returns whether the job must be registered again. There are three cases. First, this instance's schedule was
    /// reconfigured. Second, the cluster has a different schedule that no instance uses anymore. Registering then
    /// restores this instance's schedule. Third, an incorrect clock has blocked the job until a future time.
    /// Registering then resets that time to the current time on the cluster's leader.
    /// </summary>
    /// <remarks>A registration also updates the next due time after that run was skipped.</remarks>
    public bool NeedsRegistration(DateTimeOffset own)
    {
        lock (_gate)
        {
            ObserveClock(own);
            if (_isScheduleNew)
                return true;
            if (_info is not { } info)
                return false;
            if (info.Schedule != Schedule.Text)
                return !_isPut && !info.Followed;
            if (_isNextDueStale || _isClockCorrected)
                return true;

            return IsAhead(info, own) && (own - _putAt).Duration() >= CorrectionPause;
        }
    }

    /// <summary>Records that this instance is registering its schedule.</summary>
    /// <returns>The schedule to register.</returns>
    public JobSchedule Putting(DateTimeOffset own)
    {
        lock (_gate)
        {
            (_isPut, _putAt, _isScheduleNew, _isNextDueStale, _isClockCorrected) = (true, own, false, false, false);
            return Schedule;
        }
    }

    /// <summary>Discards the cluster's state, because this instance no longer receives updates for the job.</summary>
    public void Unregistered()
    {
        lock (_gate)
            (_info, _succeededAt, _isPut) = (null, null, false);
    }

    /// <summary>Records that the registration might not have reached the cluster.</summary>
    public void PutFailed()
    {
        lock (_gate)
            _isPut = false;
    }

    /// <summary>Sets the estimate of the leader's clock for the Raft group that stores this job.</summary>
    public void Use(LeaderClockOffset clock)
    {
        lock (_gate)
            _clock = clock;
    }

    /// <summary>Applies an update from the cluster.</summary>
    /// <returns>The previous state.</returns>
    public JobInfo? Report(JobInfo info, DateTimeOffset own)
    {
        JobInfo? before;
        lock (_gate)
        {
            ObserveClock(own);
            before = _info;
            (_info, _reportedAt, _notBefore, _isPut) = (info, own, default, false);
            // The cluster has lost data, and decides again which runs are owed.
            if (info.UnknownUntilUnixMs != _unknownUntilMs)
                (_unknownUntilMs, _startedUpTo, _lastEnd) = (info.UnknownUntilUnixMs, default, null);
            if (info.Run is { StartedUnixMs: > 0 } run)
                _clock.Seen(TimeOf(run.StartedUnixMs), own);
            // Measure a run's duration on this instance's clock, which excludes clock skew. Only a run that started
            // before the registration needs the leader's start time.
            if (info.Run is { } current && current.Token != before?.Run?.Token)
                _runningSince = before is null ? Earlier(_clock.OwnAt(TimeOf(current.StartedUnixMs), own), own) : own;
            // Keep the first estimate of when the last run succeeded. The cluster's log time stops during an outage, so
            // later updates would make the success appear more recent.
            DateTimeOffset now = _clock.Of(own);
            // Limit the end time of the last run to the current time, in case the clock that recorded it was ahead.
            // If that clock was far ahead and this instance did not see the run end, the end time is unknown.
            if (info.Runs is [var last, ..] && last.Token != _lastEnd?.Token)
                _lastEnd = (last.Token, EndOf(last) - now > MaxClockSkew && before is null ? null : Earlier(EndOf(last), now));
            // An update contains only the latest past run, and the restart of a lost run replaces it.
            if (info.Runs is [{ Outcome: RunOutcome.Lost } lost, ..])
                _lastLost = lost;
            if (info.Runs is [{ Outcome: RunOutcome.Succeeded, Argument.Length: 0 }, ..] && _lastEnd?.At is { } ended)
                _succeededAt = ended;
            else if (info.LastSuccessUs >= 0)
                _succeededAt ??= now - TimeSpan.FromMicroseconds(info.LastSuccessUs);
            // A schedule that an incorrect clock dated far in the future applies from the time that it is first seen.
            DateTimeOffset since = TimeOf(info.ScheduleSinceUnixMs);
            if (info.ScheduleVersion != _scheduleSince.Version)
                _scheduleSince = (info.ScheduleVersion, since - now > MaxClockSkew ? now : since);
            _isNextDueStale = info is { Paused: false, Run: null, NextDueUnixMs: > 0 } && TimeOf(info.NextDueUnixMs) <= now && Plan(info, own).Due is null;
        }
        Signal();
        return before;
    }

    public void Signal()
    {
        TaskCompletionSource changed;
        lock (_gate)
            (changed, _changed) = (_changed, NewSignal());
        changed.SetResult();
    }

    /// <summary>Returns the next action for the job, which is to start a run or to wait.</summary>
    /// <param name="own">
    /// The current time on this instance's clock. <see cref="NextJobAction.At"/> in the result uses the same clock.
    /// </param>
    public NextJobAction Next(DateTimeOffset own)
    {
        lock (_gate)
        {
            ObserveClock(own);
            if (_info is null || _runsLocally)
                return NextJobAction.None;
            if (own < _notBefore)
                return new NextJobAction(null, _notBefore, 0, null);
            NextJobAction step = Plan(_info, own);
            DateTimeOffset at = _clock.OwnAt(step.At, own);
            return step with { At = IsAhead(_info, own) ? Earlier(at, own + CorrectionPause) : at };
        }
    }

    /// <summary>Records that the run of <paramref name="step"/> was found in time and waits for a slot.</summary>
    public void Queue(NextJobAction step)
    {
        lock (_gate)
        {
            if (step is { Waiting: null, Due: { } due })
                _queued = (_queued.First > 0 && WaitsForSlot ? _queued.First : due.ToUnixTimeMilliseconds(), due.ToUnixTimeMilliseconds());
            else if (!WaitsForSlot)
                _queued = default;
            WaitsForSlot = true;
        }
    }

    /// <summary>Returns the due times that are passed over when the run for <paramref name="due"/> starts.</summary>
    public DueTimeReport FindSkippedBefore(DateTimeOffset due, JobInfo info, DateTimeOffset own)
    {
        lock (_gate)
            return SkippedRunFinder.Find(JobRunPlanner.TimelineOf(Schedule, View(info, own)), info, due.ToUnixTimeMilliseconds(), _queued);
    }

    /// <summary>
    /// Returns the skipped and queued due times that the cluster has no record of, or <see langword="null"/> if there
    /// are none. Due times during a run or a pause are reported when it ends.
    /// </summary>
    public DueTimeReport? FindUnreported(DateTimeOffset own)
    {
        lock (_gate)
        {
            if (_runsLocally || _info is not { Paused: false, Run: null } info || info.Schedule != Schedule.Text)
                return null;
            ClusterJobState job = View(info, own);
            // The cluster has not yet reported the run that this instance started last.
            if (job.DueAfter.ToUnixTimeMilliseconds() > info.DueAfterUnixMs)
                return null;
            DateTimeOffset now = _clock.Of(own);
            JobScheduleHistory timeline = JobRunPlanner.TimelineOf(Schedule, job);
            long? dueMs = JobRunPlanner.FindDue(timeline, Rules, job, now)?.ToUnixTimeMilliseconds();
            DueTimeReport report = SkippedRunFinder.Find(timeline, info, dueMs ?? (now.ToUnixTimeMilliseconds() + 1), _queued);
            // With the other policies, a successor starts a late run anyway.
            if (Options.OnMissedRuns == MissedRuns.Skip && dueMs == _queued.Last && dueMs != info.QueuedDueUnixMs)
                report.QueuedDueUnixMs = _queued.Last;
            return report is { Skipped.Count: 0, QueuedDueUnixMs: 0 } ? null : report;
        }
    }

    public void Started(NextJobAction step, long token, DateTimeOffset own)
    {
        lock (_gate)
        {
            (_runsLocally, _lastToken) = (true, token);
            // A run with an argument passes over no due time of the schedule.
            if (step.Waiting?.Argument is not null)
                return;

            _startedUpTo = step.Due!.Value;
            _clock.Seen(step.Due.Value, own);
        }
    }

    public void Ended()
    {
        lock (_gate)
            _runsLocally = false;
        Signal();
    }

    /// <summary>
    /// Returns whether this process executed the run with the specified fencing token. If so, this process logs the
    /// run's outcome directly.
    /// </summary>
    public bool HasRun(long token)
    {
        lock (_gate)
            return token == _lastToken;
    }

    /// <summary>
    /// Records that the run with the specified fencing token has ended, and that this process had not detected a loss
    /// of the run's lock.
    /// </summary>
    public void HasEnded(long token)
    {
        lock (_gate)
            _endedToken = token;
    }

    /// <summary>
    /// Returns whether this process finished the run with the specified fencing token while it still held the lock, as
    /// recorded by <see cref="HasEnded"/>.
    /// </summary>
    public bool IsEnded(long token)
    {
        lock (_gate)
            return token == _endedToken;
    }

    /// <summary>Handles the cluster's rejection of an attempt to start a run.</summary>
    /// <param name="seen">The update on which the attempt was based.</param>
    public void Rejected(JobInfo seen, NextJobAction step, ErrorCode code, DateTimeOffset own)
    {
        lock (_gate)
        {
            if (code == ErrorCode.RunNotDue && step.Waiting is null)
                _clock.NotDueYet(step.Due!.Value, own);
            // The retry delay has not elapsed yet on the cluster's log time, which can lag behind real time. Try again
            // in a second.
            else if (code == ErrorCode.RunNotDue)
                PauseUntilUpdate(seen, own + TimeSpan.FromSeconds(1));
            // Any other rejection means that this instance's view of the job is out of date. Wait for the cluster to
            // send an update.
            else
                PauseUntilUpdate(seen, own + NewsTimeout);
        }
    }

    /// <summary>
    /// Schedules another attempt to start the run after <paramref name="pause"/>. This method is called when another
    /// client holds the job's lock without running the job. The cluster sends no notification when such a client
    /// releases the lock.
    /// </summary>
    /// <param name="seen">The update on which the attempt was based.</param>
    public void Occupied(JobInfo seen, DateTimeOffset own, TimeSpan pause)
    {
        lock (_gate)
            PauseUntilUpdate(seen, own + pause);
    }

    /// <summary>
    /// Returns the time on this instance's clock at which the next run is due and would overlap the run in progress.
    /// Returns <see langword="null"/> if no run will be due, or if the cluster uses another instance's schedule.
    /// </summary>
    /// <param name="started">The start of the run in progress, on this instance's clock.</param>
    public DateTimeOffset? NextAfter(DateTimeOffset scheduledFor, DateTimeOffset started, DateTimeOffset own)
    {
        lock (_gate)
        {
            if (!Options.Enabled || _info is not { Paused: false } info || info.Schedule != Schedule.Text)
                return null;
            // A resume or a schedule change during the run skips the earlier due times.
            DateTimeOffset[] floors = [scheduledFor, _clock.Of(started), TimeOf(info.DueAfterUnixMs), TimeOf(info.ScheduleSinceUnixMs)];
            return Schedule.After(floors.Max()) is { } next ? _clock.OwnAt(next, own) : null;
        }
    }

    /// <summary>Checks the health of the job.</summary>
    /// <returns>A description of the problem, or <see langword="null"/> if the job is healthy.</returns>
    public string? FindProblem(DateTimeOffset own)
    {
        lock (_gate)
        {
            ObserveClock(own);
            if (!IsEnabled)
                return Options.SuspensionReason;
            if (Failure is { } failure)
                return $"This instance cannot run the job. {failure}";
            if (_info is null && _isPut && own - _putAt > NewsTimeout)
                return "This instance cannot run the job, because the cluster has not reported the job's state.";
            if (_info?.Run is { } run && own - _runningSince > Options.TimeLimit)
                return JobHealthEvaluator.DescribeOverrun(Schedule, run, Options.TimeLimit.Value);
            if (_info is not { Paused: false } info || info.Schedule != Schedule.Text)
                return null;
            DateTimeOffset now = _clock.Of(own);
            DateTimeOffset since = _succeededAt > _scheduleSince.At ? _succeededAt.Value : _scheduleSince.At;
            // If the job was paused and resumed after its last success, measure from the resume, because runs that were
            // due during the pause are skipped.
            DateTimeOffset dueAfter = TimeOf(info.DueAfterUnixMs);
            bool isOfRun = info.Run?.DueUnixMs == info.DueAfterUnixMs || info.Runs.Any(run => run.DueUnixMs == info.DueAfterUnixMs);
            if (!isOfRun && dueAfter > since && dueAfter <= now)
                since = dueAfter;
            string? problem = JobHealthEvaluator.Find(Schedule, Options.SucceedsWithin, info, since, now);
            return problem is not null && WaitsForSlot
                ? $"{problem} A run is waiting because this instance has reached BackgroundWorkOptions.{nameof(BackgroundWorkOptions.MaxConcurrentRuns)}."
                : problem;
        }
    }

    /// <summary>
    /// Returns whether the cluster blocks the job's runs until a time far in the future. Such a time indicates that it
    /// was set by an incorrect clock.
    /// </summary>
    private bool IsAhead(JobInfo info, DateTimeOffset own) =>
        info.Schedule == Schedule.Text && TimeOf(info.DueAfterUnixMs) - _clock.Of(own) > MaxClockSkew;

    /// <summary>
    /// Detects that this instance's clock was set back, and discards the times that are now in the future. They would
    /// otherwise block the job, and satisfy its health check, until the clock reaches them again.
    /// </summary>
    private void ObserveClock(DateTimeOffset own)
    {
        bool isSetBack = _latestOwn - own > MinClockStep;
        _latestOwn = own;
        if (!isSetBack)
            return;
        _clock.Reset();
        (_isClockCorrected, _startedUpTo, _notBefore) = (true, default, default);
        (_reportedAt, _runningSince, _scheduleSince.At) = (Earlier(_reportedAt, own), Earlier(_runningSince, own), Earlier(_scheduleSince.At, own));
        if (_lastEnd is { } end && end.At > own)
            _lastEnd = (end.Token, null);
        if (_succeededAt > own)
            _succeededAt = own;
    }

    /// <summary>Each update ends a pause, including an update that has overtaken the response to the attempt.</summary>
    private void PauseUntilUpdate(JobInfo seen, DateTimeOffset latest)
    {
        if (ReferenceEquals(seen, _info))
            _notBefore = latest;
    }

    private NextJobAction Plan(JobInfo info, DateTimeOffset own) => JobRunPlanner.Next(Schedule, Rules, View(info, own), _clock.Of(own));

    private ClusterJobState View(JobInfo info, DateTimeOffset own)
    {
        // _startedUpTo is the due time of the last run that this instance started. Ignore that time if it is far in the
        // future, because this instance's clock might have been ahead and then corrected.
        DateTimeOffset startedUpTo = _startedUpTo - _clock.Of(own) > MaxClockSkew ? DateTimeOffset.MinValue : _startedUpTo;
        DateTimeOffset reportedAt = _clock.Of(_reportedAt);
        DateTimeOffset dueAfter = TimeOf(info.DueAfterUnixMs);
        return new ClusterJobState
        {
            IsInForce = info.Schedule == Schedule.Text,
            InForceSince = _scheduleSince.At,
            Earlier = [.. info.EarlierSchedules.Select(PeriodOf).OfType<SchedulePeriod>()],
            DueAfter = dueAfter > startedUpTo ? dueAfter : startedUpTo,
            RecordedUntil = TimeOf(info.AccountedUnixMs),
            IsPaused = info.Paused,
            IsRunning = info.Run is not null,
            Queued = [TimeOf(info.QueuedDueUnixMs), TimeOf(_queued.Last)],
            FreeSince = _lastEnd?.At,
            SettledBeforeRerun = FindSettledBeforeRerun(info),
            LostRun = Options.SessionTtl is not null && _lastLost is { } lost ? (TimeOf(lost.StartedUnixMs), EndOf(lost)) : null,
            Waiting = [.. info.AllPending().Select(pending => AttemptOf(pending, reportedAt))],
        };
    }

    /// <summary>
    /// The record is more exact than the start of the rerun, because a run can become due while the rerun is being
    /// requested. A job that an earlier release stored can lack the record.
    /// </summary>
    private DateTimeOffset? FindSettledBeforeRerun(JobInfo info)
    {
        if (info.Runs is not [{ Rerun: true } rerun, ..] || _lastEnd?.At is not { } ended)
            return null;
        DateTimeOffset started = Earlier(TimeOf(rerun.StartedUnixMs), ended);
        return info.AccountedUnixMs > 0 ? Earlier(TimeOf(info.AccountedUnixMs), started) : started;
    }

    private SchedulePeriod? PeriodOf(EarlierSchedule earlier) => StoredScheduleParser.Read(earlier.Schedule, Name) is { } known
        ? new SchedulePeriod(known, TimeOf(earlier.SinceUnixMs), Earlier(TimeOf(earlier.UntilUnixMs), _scheduleSince.At))
        : null;

    private static PendingJobAttempt AttemptOf(PendingRun pending, DateTimeOffset reportedAt) => new(
        TimeOf(pending.DueUnixMs), pending.Attempt, reportedAt + TimeSpan.FromMicroseconds(pending.WaitUs), pending.AskedFor, pending.Failures, pending.Rerun)
    {
        Argument = pending.Argument.Length == 0 ? null : (pending.RunId, pending.Argument),
    };

    private static DateTimeOffset EndOf(JobRunInfo run) => TimeOf(SkippedRunFinder.EndOf(run));

    private static DateTimeOffset Earlier(DateTimeOffset a, DateTimeOffset b) => a < b ? a : b;

    private static DateTimeOffset TimeOf(long unixMs) => DateTimeOffset.FromUnixTimeMilliseconds(unixMs);

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
