using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>The group's scheduled jobs, by name: their schedules and who follows them. The runs are in another part of this class.</summary>
internal sealed partial class JobTable(DueHeap due, QuotaLedger quotas, StateSize size)
{
    public const int JobsMax = 10_000;

    /// <summary>Most jobs that one session follows, with those that it has lost the right to.</summary>
    public const int FollowedMax = 1024;

    public const int ReplacedKept = 16;

    /// <summary>So long after a follower has expired a replaced schedule stays out: it may have lost its connection only, and be back.</summary>
    private const long ReturnUs = 60 * 1_000_000L;

    /// <summary>By their last change.</summary>
    private readonly SortedSet<Job> _byChange = new(Comparer<Job>.Create((x, y) =>
        x.ChangedIndex != y.ChangedIndex ? x.ChangedIndex.CompareTo(y.ChangedIndex) : string.CompareOrdinal(x.Name, y.Name)));

    public SortedBlocks<string, Job, OrdinalOrder> ByName { get; } = new();

    public Job? Find(string name) => ByName.TryGet(name, out Job? job) ? job : null;

    /// <summary>What has changed after the entry, the latest first.</summary>
    public IEnumerable<Job> ChangedSince(long index) => _byChange.Reverse().TakeWhile(job => job.ChangedIndex > index);

    /// <summary>Whatever comes of the schedule, the session follows the job from then on, unless it only puts it once.</summary>
    public OperationResult Put(Session session, PutJob put, in ApplyContext context)
    {
        ulong schedule = StateHash.Of(put.Schedule);
        bool isOneMore = !put.Once && session.Jobs?.Contains(put.Name) != true;
        if (isOneMore && session.Jobs?.Count >= FollowedMax)
            return OperationResult.Refused(ErrorCode.TooManyJobs);
        Job job = Find(put.Name) ?? new Job(context.Index, put.Name) { Owner = session.Owner.IsOperator ? null : session.Owner.Name };
        if (job.Version == 0 && Add(job, session, context) is { } refused)
            return refused;
        job.LastUsedUs = context.LogTimeUs;
        // What is said late of a job that was restored may have run before the group was lost.
        long firstDueMs = job.Version == 0 || put.AsOfUnixMs - put.FirstDueUnixMs <= ClocksApartMs ? put.FirstDueUnixMs : 0;
        GoByClock(job, put.AsOfUnixMs, firstDueMs, context);
        if (!put.Once)
            Follow(session, job, schedule, context);
        if (schedule != job.ScheduleHash || job.Version == 0)
        {
            if (job.Replaced.Contains(schedule) && !put.Restore && (put.Once || job.IsFollowed))
            {
                size.Count(job);
                return OperationResult.Refused(ErrorCode.ScheduleReplaced);
            }
            PutInForce(job, put, context);
        }
        job.IsOnce = put.Once && job.Followers.Count == 0;
        job.NextDueMs = put.NextDueUnixMs;
        if (job.DueAfterMs == 0)
        {
            job.DueAfterMs = job.SkippedToMs = BeginningAt(put.AsOfUnixMs, firstDueMs);
            NoteChange(job, context);
        }
        size.Count(job);
        return OperationResult.Done(job.Version);
    }

    /// <summary>All that the session follows, it follows no more.</summary>
    public void EndAllOf(Session session, SessionEndReason reason, in ApplyContext context)
    {
        foreach (SessionJob followed in session.Jobs?.All.ToArray() ?? [])
        {
            if (followed.Job is { } job)
                Unfollow(session, job, hasExpired: reason == SessionEndReason.Expired, context);
        }
    }

    /// <summary>What the session's owner may not run any more. The session is told, as it may be allowed to again.</summary>
    public void EndForbidden(Session session, AccessControl access, in ApplyContext context)
    {
        foreach (SessionJob followed in session.Jobs?.All.ToArray() ?? [])
        {
            if (followed.Job is not { } job || access.Allows(session.Owner, Permission.Hold, HoldingKind.Lock, job.Name))
                continue;
            Unfollow(session, job, hasExpired: false, context);
            session.Jobs!.Set(new SessionJob(job.Name, Job: null, context.Index));
            context.Effects.JobsFollowed.Add(session.Id);
        }
    }

    /// <summary>Who followed the present schedule, and has expired, is not back: a replaced one may be.</summary>
    public void EndReturn(Job job, in ApplyContext context)
    {
        StopReturn(job);
        if (!job.IsFollowed)
            NoteChange(job, context);
    }

    /// <summary>From a snapshot, with its followers.</summary>
    public void Restore(Job job)
    {
        ByName.Add(job.Name, job);
        _byChange.Add(job);
        quotas.Count(job, 1);
        foreach (JobFollower follower in job.Followers.Values)
            (follower.Session.Jobs ??= new()).Set(new SessionJob(job.Name, job, follower.SinceIndex));
        job.PresentFollowers = CountPresent(job);
        if (job.DueUs != long.MaxValue)
            due.Add(job);
        size.Count(job);
    }

    /// <summary>
    /// From the jobs of a group that this one takes the place of. What has been started since they were saved nobody knows: so whatever was due
    /// before the first instance is back counts as started.
    /// </summary>
    /// <param name="heldBackUntilUs">Log time: nobody can run anything before.</param>
    public void BeginAnew(JobTable saved, long heldBackUntilUs)
    {
        foreach (Job before in saved.ByName.All())
        {
            var job = new Job(before.Id, before.Name)
            {
                Owner = before.Owner,
                Schedule = before.Schedule,
                Version = before.Version,
                ScheduleSinceMs = before.ScheduleSinceMs,
                NextDueMs = before.NextDueMs,
                IsPaused = before.IsPaused,
                IsOnce = before.IsOnce,
                LastSuccessUs = before.LastSuccessUs,
                LastUsedUs = before.LastUsedUs,
                ChangedIndex = before.ChangedIndex,
                DueUs = ApplyContext.After(heldBackUntilUs, ReturnUs),
            };
            foreach (TimeRange started in before.Started.Ranges)
                job.Started.Add(started);
            job.Replaced.AddRange(before.Replaced);
            job.Past.AddRange(before.Past);
            if (before.Run is { } run)
                AddPast(job, new PastRun(run, Math.Max(run.StartedUs, before.LastUsedUs), EndedMs: 0, RunOutcome.Lost, ""));
            Restore(job);
        }
    }

    /// <summary>Things can be run from now on, and not only from when <see cref="BeginAnew"/> was told.</summary>
    public void ReturnSooner(long heldBackUntilUs, long nowUs)
    {
        long returnUs = ApplyContext.After(heldBackUntilUs, ReturnUs);
        foreach (Job job in ByName.All())
        {
            if (job.DueUs != returnUs)
                continue;
            due.Remove(job);
            job.DueUs = ApplyContext.After(nowUs, ReturnUs);
            due.Add(job);
        }
    }

    /// <returns>Why there may not be one more; null: it is added.</returns>
    private OperationResult? Add(Job job, Session session, in ApplyContext context)
    {
        if (quotas.Binds(context.Caller) && quotas.FindExceeded(session.Owner, ledger => ledger.Count(job, 1)) is { } exceeded)
            return OperationResult.Exceeds(exceeded);
        if (ByName.Count >= JobsMax && !MakeRoom())
            return OperationResult.Refused(ErrorCode.TooManyJobs);
        ByName.Add(job.Name, job);
        quotas.Count(job, 1);
        return null;
    }

    /// <summary>
    /// Forgets one of those that nobody follows: of whoever has put the most of them, so that nobody pushes out what others have; one that has a run
    /// to be started only after all others; then the one that was not used for the longest time. A paused one stays, or it would run again.
    /// </summary>
    private bool MakeRoom()
    {
        var unused = new List<Job>();
        foreach (Job job in ByName.All())
        {
            if (job is { Followers.Count: 0, Run: null, IsPaused: false })
                unused.Add(job);
        }
        Dictionary<string, int> counts = unused.CountBy(job => job.Owner ?? "", StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal);
        Job? first = unused.MinBy(job => (-counts[job.Owner ?? ""], job.Waiting is not null, job.LastUsedUs));
        if (first is not null)
            Remove(first);
        return first is not null;
    }

    private void Remove(Job job)
    {
        ByName.Remove(job.Name);
        _byChange.Remove(job);
        quotas.Count(job, -1);
        due.Remove(job);
        size.Forget(job);
    }

    private void PutInForce(Job job, PutJob put, in ApplyContext context)
    {
        ulong before = job.ScheduleHash;
        bool isFirst = job.Version == 0;
        job.Schedule = put.Schedule;
        job.Version = context.Index;
        job.ScheduleSinceMs = put.AsOfUnixMs;
        job.Replaced.Remove(job.ScheduleHash);
        if (!isFirst)
            job.Replaced.Add(before);
        if (job.Replaced.Count > ReplacedKept)
            job.Replaced.RemoveAt(0);
        job.PresentFollowers = CountPresent(job);
        StopReturn(job);
        NoteChange(job, context);
    }

    private static void Follow(Session session, Job job, ulong schedule, in ApplyContext context)
    {
        if (job.Followers.TryGetValue(session.Id, out JobFollower? known) && known.Schedule == schedule)
            return;
        job.Followers[session.Id] = new JobFollower(session, schedule, context.Index);
        (session.Jobs ??= new()).Set(new SessionJob(job.Name, job, context.Index));
        job.PresentFollowers += (schedule == job.ScheduleHash ? 1 : 0) - (known?.Schedule == job.ScheduleHash ? 1 : 0);
        context.Effects.JobsFollowed.Add(session.Id);
    }

    private void Unfollow(Session session, Job job, bool hasExpired, in ApplyContext context)
    {
        job.Followers.Remove(session.Id, out JobFollower? follower);
        session.Jobs!.Remove(job.Name);
        job.LastUsedUs = context.LogTimeUs;
        size.Count(job);
        if (follower!.Schedule != job.ScheduleHash)
            return;
        job.PresentFollowers--;
        if (hasExpired)
            AwaitReturn(job, context);
        if (!job.IsFollowed)
            NoteChange(job, context);
    }

    private void AwaitReturn(Job job, in ApplyContext context)
    {
        due.Remove(job);
        job.DueUs = ApplyContext.After(context.LogTimeUs, ReturnUs);
        due.Add(job);
    }

    private void StopReturn(Job job)
    {
        due.Remove(job);
        job.DueUs = long.MaxValue;
    }

    private void NoteChange(Job job, in ApplyContext context)
    {
        if (job.ChangedIndex == context.Index)
            return;
        _byChange.Remove(job);
        job.ChangedIndex = context.Index;
        _byChange.Add(job);
        context.Effects.JobsChanged.Add(job);
    }

    private static int CountPresent(Job job)
    {
        ulong present = job.ScheduleHash;
        int count = 0;
        foreach (JobFollower follower in job.Followers.Values)
            count += follower.Schedule == present ? 1 : 0;
        return count;
    }
}
