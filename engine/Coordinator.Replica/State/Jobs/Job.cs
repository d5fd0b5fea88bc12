namespace Coordinator.Replica.State;

/// <summary>
/// A scheduled job. Its schedule is a text to the group: those who follow the job work out when a run is due, and start it by taking the lock
/// with the job's name. Invariants: it has a <see cref="Run"/> only as long as that lock is held with the run's token; no schedule is in force
/// and among those that were replaced. <see cref="DueItem.DueUs"/>: until then a replaced schedule stays out though nobody follows the present
/// one, as the last who did has expired and may be back.
/// </summary>
internal sealed class Job(long id, string name) : DueItem(id)
{
    private string _schedule = "";

    public string Name { get; } = name;

    public string Schedule
    {
        get => _schedule;
        set => (_schedule, ScheduleHash) = (value, StateHash.Of(value));
    }

    public ulong ScheduleHash { get; private set; }

    /// <summary>The index of the entry that put the schedule in force.</summary>
    public long Version { get; set; }

    /// <summary>Unix time at which the schedule was put in force, by the leader's clock: log time stands still while the cluster is away.</summary>
    public long ScheduleSinceMs { get; set; }

    /// <summary>Hashes of schedules that were in force, the one that was replaced last at the end.</summary>
    public List<ulong> Replaced { get; } = [];

    /// <summary>Who has put it first; null: an operator, who has no quota.</summary>
    public string? Owner { get; init; }

    /// <summary>
    /// Unix time: only what is due later may be started. It follows from the two below and the leader's clock. 0: of a restored group, whose
    /// next put says.
    /// </summary>
    public long DueAfterMs { get; set; }

    /// <summary>Unix time: what was due by then is not made up for, as the job was new or resumed.</summary>
    public long SkippedToMs { get; set; }

    /// <summary>Unix times at which runs were due that have been started.</summary>
    public StartedTimes Started { get; } = new();

    /// <summary>Unix time, only to be shown; 0: none.</summary>
    public long NextDueMs { get; set; }

    public bool IsPaused { get; set; }

    /// <summary>Commands put and run it, as of a crontab: nobody stays to follow it.</summary>
    public bool IsOnce { get; set; }

    /// <summary>Null: none is going on.</summary>
    public PresentRun? Run { get; set; }

    /// <summary>To be started beside the schedule; null: none.</summary>
    public WaitingRun? Waiting { get; set; }

    /// <summary>The latest last.</summary>
    public List<PastRun> Past { get; } = [];

    /// <summary>Log time; -1: never.</summary>
    public long LastSuccessUs { get; set; } = -1;

    /// <summary>Log time at which somebody has last put or run it, or ceased to follow it.</summary>
    public long LastUsedUs { get; set; }

    /// <summary>The index of the entry that last changed what its followers are told.</summary>
    public long ChangedIndex { get; set; }

    /// <summary>By the ids of their sessions.</summary>
    public SortedDictionary<long, JobFollower> Followers { get; } = [];

    /// <summary>How many of them have the schedule that is in force.</summary>
    public int PresentFollowers { get; set; }

    /// <summary>Whether a replaced schedule has to stay out.</summary>
    public bool IsFollowed => PresentFollowers > 0 || DueUs != long.MaxValue;

    /// <summary>Whether instances had it in their code, and none has now.</summary>
    public bool IsAbandoned => !IsOnce && Followers.Count == 0 && Run is null;
}

/// <summary>A session whose instance can run the job.</summary>
/// <param name="Schedule">The hash of what it has put, in force or not.</param>
/// <param name="SinceIndex">Of the entry by which it has put that.</param>
internal sealed record JobFollower(Session Session, ulong Schedule, long SinceIndex);

/// <param name="DueMs">Unix time: together with the attempt it names a run for all time.</param>
/// <param name="Attempt">From 1 on.</param>
/// <param name="IsAskedFor">By a person, not by the schedule.</param>
/// <param name="Failures">How many of the attempts before have failed or were stopped.</param>
/// <param name="Losses">How many of the last attempts before were lost, one after the other.</param>
internal readonly record struct DueRun(long DueMs, int Attempt, bool IsAskedFor, int Failures = 0, int Losses = 0);

/// <param name="NotBeforeUs">Log time.</param>
internal sealed record WaitingRun(DueRun Due, long NotBeforeUs);

/// <param name="Token">Of the lock that is held for it.</param>
/// <param name="Instance">What the holder says of itself.</param>
/// <param name="StartedUs">Log time.</param>
/// <param name="StartedMs">Unix time, by the leader's clock.</param>
/// <param name="IsAgainIfLost">Somebody else starts it again if its holder dies.</param>
internal sealed record PresentRun(DueRun Due, long Token, string Instance, long StartedUs, long StartedMs, bool IsAgainIfLost);

/// <param name="EndedUs">Log time.</param>
/// <param name="EndedMs">Unix time, by the leader's clock; 0: nobody has said how it ended.</param>
internal sealed record PastRun(PresentRun Run, long EndedUs, long EndedMs, Contracts.RunOutcome Outcome, string Message);
