namespace Coordinator.Contracts;

/// <summary>The part of <see cref="CommandRules"/> that is about scheduled jobs.</summary>
public static class JobRules
{
    /// <summary>
    /// The value of a lock that is taken for a run. Programs that know no runs refuse a lock with a value, and would otherwise start each
    /// run as often as they are asked to.
    /// </summary>
    public const string RunValue = "run";

    /// <summary>Of what is said about a failed run.</summary>
    public const int MessageBytesMax = 256;

    private static readonly long RetryMaxUs = Limits.HoldMax.Ticks / TimeSpan.TicksPerMicrosecond;

    internal static (ErrorCode, string)? Check(PutJob put) =>
        put.Schedule.Length == 0 ? Invalid("The schedule is empty.")
        : ResourceName.LabelProblem(put.Schedule) is { } problem ? Invalid($"schedule: {problem}")
        : CheckTime(put.NextDueUnixMs) ?? CheckTime(put.FirstDueUnixMs) ?? CheckTime(put.AsOfUnixMs) ?? CheckName(put.Name);

    internal static (ErrorCode, string)? Check(ChangeJob change) =>
        change.Change == JobChange.None || !Enum.IsDefined(change.Change)
            ? Invalid("The job is to change in no way that this version knows.")
            : CheckTime(change.AsOfUnixMs) ?? CheckName(change.Name);

    /// <summary>A run is one lock, and nobody waits for it: when it is free, that run may have been started.</summary>
    internal static (ErrorCode, string)? CheckRun(AcquireLock acquire)
    {
        if (acquire.Run is not { } run)
            return null;
        bool isTried = acquire is
        {
            Kind: HoldingKind.Lock, Shared: false, Upgrade: false, Reentrant: false, Kept: false, Also.Count: 0, AtLeastUs: 0, WaitUs: 0,
        };
        return !isTried ? Invalid("A run takes a single exclusive lock, without waiting for it, and none that is kept or entered again.")
            : acquire.Value.Length == 0 ? Invalid($"A lock that is taken for a run has the value \"{RunValue}\".")
            : run.ScheduleVersion <= 0 ? Invalid($"{run.ScheduleVersion} is no version of a schedule.")
            : run.DueUnixMs <= 0 ? Invalid("A run says when it was due.")
            : CheckTime(run.DueUnixMs) ?? CheckTime(run.NextDueUnixMs) ?? CheckTime(run.AsOfUnixMs);
    }

    internal static (ErrorCode, string)? CheckResult(ReleaseLock release)
    {
        if (release.Result is not { } result)
            return null;
        if (release.Kind != HoldingKind.Lock)
            return Invalid($"A {release.Kind} is not held for a run.");
        if (!Enum.IsDefined(result.Outcome))
            return Invalid("The run ended in no way that this version knows.");
        if (System.Text.Encoding.UTF8.GetByteCount(result.Message) > MessageBytesMax)
            return Invalid($"What is said of a run is longer than {MessageBytesMax} bytes of UTF-8.");
        if (ResourceName.LabelProblem(result.Message) is { } problem)
            return Invalid($"message: {problem}");
        if (result.HasRetryAfterUs && result.Outcome is not (RunOutcome.Failed or RunOutcome.Stopped))
            return Invalid("Only a run that has failed or was stopped is tried again.");
        return result.RetryAfterUs < 0 || result.RetryAfterUs > RetryMaxUs
            ? (ErrorCode.InvalidHoldTime, $"A time of {result.RetryAfterUs} µs before a run is tried again is not between 0 and {RetryMaxUs}.")
            : CheckTime(result.AsOfUnixMs);
    }

    private static (ErrorCode, string)? CheckTime(long unixMs) => unixMs is < 0 or > AccessRules.UnixMsMax
        ? Invalid($"{unixMs} is no time from the year 1970 to 9999.")
        : null;

    private static (ErrorCode, string)? CheckName(string name) =>
        ResourceName.Problem(name) is { } problem ? (ErrorCode.InvalidName, problem) : null;

    private static (ErrorCode, string) Invalid(string message) => (ErrorCode.InvalidRequest, message);
}
