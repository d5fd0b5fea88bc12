using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Hosting.Planning;

namespace Coordinator.Hosting;

/// <summary>When a job is run, and what happens when something comes between.</summary>
public sealed class ScheduledJobOptions : IGuardedWorkOptions
{
    private const int RetriesMax = 100;
    private const int RestartsMax = 10;
    private static readonly TimeSpan TimeMax = TimeSpan.FromDays(1);
    private static readonly TimeSpan LimitMax = TimeSpan.FromDays(30);
    private static readonly TimeSpan SuccessMax = TimeSpan.FromDays(366);

    /// <summary>
    /// A cron expression of five fields, or six with the seconds first, such as "0 2 * * *"; "@daily" and its like; or an interval, such as
    /// "5m". An interval counts from midnight UTC, so that "15m" is at 0, 15, 30 and 45 minutes past.
    /// </summary>
    public string Schedule { get; set; } = "";

    /// <summary>Of the cron expression, such as "Europe/Berlin". What its clocks leave out or have twice is run once.</summary>
    public string TimeZone { get; set; } = "UTC";

    /// <summary>No instance was there, or the cluster wasn't, when runs were due.</summary>
    public MissedRuns OnMissedRuns { get; set; } = MissedRuns.RunOnce;

    /// <summary>A run is still going on when the next one is due.</summary>
    public Overlap OnOverlap { get; set; } = Overlap.Skip;

    /// <summary>The instance that ran it has died, was paused for too long, or has lost the cluster.</summary>
    public LostRun OnLostRun { get; set; } = LostRun.GiveUp;

    /// <summary>
    /// How often a run that was lost is started again, with <see cref="LostRun.StartAgain"/>: from 1 to 10. Then it is given up, as it may be what
    /// ends its instances.
    /// </summary>
    public int Restarts { get; set; } = 3;

    /// <summary>The instance that runs it is being stopped.</summary>
    public StoppedInstance OnStop { get; set; } = StoppedInstance.Finish;

    /// <summary>How long a run may take, over 0, and at most 30 days; then it is told to stop, and counts as failed. Null: as long as it likes.</summary>
    public TimeSpan? TimeLimit { get; set; }

    /// <summary>How often a run that has failed is tried again, by any instance: at most 100.</summary>
    public int Retries { get; set; }

    /// <summary>Before the first retry, at most 1 day; twice as long before each further one, up to 1 day.</summary>
    public TimeSpan RetryDelay { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How long after its time a run may take to succeed, retries included, before the health check tells of it. Null: until the next one is
    /// due. At most 366 days.
    /// </summary>
    public TimeSpan? SucceedsWithin { get; set; }

    /// <summary>Of the client, where it was added with one.</summary>
    public string? ClientKey { get; set; }

    internal GuardedWorkScopes Scopes { get; } = new();

    /// <inheritdoc/>
    public void BeginEachWith(Func<IServiceProvider, HoldingHandle, IDisposable> begin, Action<IServiceProvider>? check = null) =>
        Scopes.Add(begin, check);

    /// <returns>All that is wrong; each problem names the option.</returns>
    internal IEnumerable<string> FindProblems(string job)
    {
        string? schedule = null;
        try
        {
            JobSchedule.Parse(Schedule ?? "", TimeZone ?? "", job);
        }
        catch (FormatException e)
        {
            schedule = e.Message;
        }
        if (schedule is not null)
            yield return schedule;
        if (!Enum.IsDefined(OnMissedRuns))
            yield return Unknown(nameof(OnMissedRuns), OnMissedRuns);
        if (!Enum.IsDefined(OnOverlap))
            yield return Unknown(nameof(OnOverlap), OnOverlap);
        if (!Enum.IsDefined(OnLostRun))
            yield return Unknown(nameof(OnLostRun), OnLostRun);
        if (!Enum.IsDefined(OnStop))
            yield return Unknown(nameof(OnStop), OnStop);
        if (Restarts is < 1 or > RestartsMax)
            yield return $"{nameof(Restarts)} is {Restarts}, and has to be from 1 to {RestartsMax}.";
        if (TimeLimit <= TimeSpan.Zero || TimeLimit > LimitMax)
            yield return $"{nameof(TimeLimit)} is {TimeLimit}, and has to be over 0, and at most {LimitMax.Days} days. Leave it out for a run without a limit.";
        if (Retries is < 0 or > RetriesMax)
            yield return $"{nameof(Retries)} is {Retries}, and has to be from 0 to {RetriesMax}.";
        if (RetryDelay < TimeSpan.Zero || RetryDelay > TimeMax)
            yield return $"{nameof(RetryDelay)} is {RetryDelay}, and has to be from 0 to 1 day.";
        if (SucceedsWithin <= TimeSpan.Zero || SucceedsWithin > SuccessMax)
            yield return $"{nameof(SucceedsWithin)} is {SucceedsWithin}, and has to be over 0, and at most {SuccessMax.Days} days.";
    }

    /// <param name="failures">Of this run so far.</param>
    internal TimeSpan? RetryDelayAfter(int failures) => failures > Retries ? null : ExponentialBackoff.GetDelay(RetryDelay, TimeMax, failures - 1);

    private static string Unknown<T>(string option, T value) where T : struct, Enum =>
        $"{option} is {value}, and has to be {string.Join(", ", Enum.GetNames<T>()[..^1])} or {Enum.GetNames<T>()[^1]}.";
}
