using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// What became of an operation, as it is kept for repeats: outcome, token, revision and version, never values (rule 14).
/// </summary>
internal readonly record struct OperationResult(
    ErrorCode Error,
    Outcome Outcome,
    long Token = 0,
    long Floor = 0,
    long Revision = 0,
    long Version = 0,
    int Holds = 0,
    IReadOnlyList<long>? AlsoFloors = null,
    bool IsKept = false,
    ExceededQuota? Quota = null,
    bool HasOwnEnd = false,
    bool IsAwaited = false)
{
    public static readonly OperationResult Queued = new(ErrorCode.Ok, Outcome.Queued);
    public static readonly OperationResult NotAcquired = new(ErrorCode.LockNotAcquired, Outcome.NotAcquired);

    public static OperationResult Done(long token = 0) => new(ErrorCode.Ok, Outcome.Done, token);

    public static OperationResult Refused(ErrorCode error) => new(error, Outcome.None);

    public static OperationResult Exceeds(ExceededQuota quota) => new(ErrorCode.QuotaExceeded, Outcome.None, Quota: quota);

    /// <param name="tokenGivenBack">Of the grant that came first and was given back; 0: there was none.</param>
    public static OperationResult Cancelled(long tokenGivenBack = 0) =>
        new(ErrorCode.Ok, Outcome.Cancelled, tokenGivenBack);

    /// <summary>All that a snapshot has of it.</summary>
    public void AddTo(ref StateHash hash)
    {
        hash.Add(((long)Error << 32) ^ (long)Outcome);
        hash.Add(Token);
        hash.Add(Floor);
        hash.Add(Revision);
        hash.Add(Version);
        hash.Add((long)Holds);
        foreach (long floor in AlsoFloors ?? [])
            hash.Add(floor);
        if (Quota is null)
            return;
        hash.Add((long)Quota.Kind);
        hash.Add(Quota.Limit);
        hash.Add(Quota.Identity);
        if (Quota.HasPrefix)
            hash.Add(Quota.Prefix);
    }

    public CommandResult ToCommandResult()
    {
        var result = new CommandResult
        {
            Error = Error,
            Outcome = Outcome,
            Token = Token,
            Floor = Floor,
            Revision = Revision,
            Version = Version,
            Holds = Holds,
            Kept = IsKept,
            Quota = Quota,
            OwnEnd = HasOwnEnd,
            Awaited = IsAwaited,
        };
        if (AlsoFloors is not null)
            result.AlsoFloors.Add(AlsoFloors);
        return result;
    }

    /// <param name="waitIndex">Of the acquire, if this is <see cref="Outcome.Queued"/>; otherwise it is left out.</param>
    public ApplyResult ToApplyResult(long waitIndex = 0) => new(
        ToCommandResult(),
        Outcome == Outcome.Queued ? waitIndex : 0,
        Error == ErrorCode.Ok ? null : Message());

    // A session that waits already, by another request, has no token to be told.
    private string Message() => Error == ErrorCode.LockAlreadyHeld && Token == 0
        ? "This session waits for it already, by another request."
        : Quota is not null ? QuotaRules.Describe(Quota)
        : ErrorText.Of(Error);
}
