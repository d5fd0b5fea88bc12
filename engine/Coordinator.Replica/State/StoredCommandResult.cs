using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The result of an operation as it is stored for retries. It contains the outcome, token, revision and version, but
/// never values (safety rule 14).
/// </summary>
internal readonly record struct StoredCommandResult(
    ErrorCode Error,
    Outcome Outcome,
    long Token = 0,
    long Floor = 0,
    long Revision = 0,
    long Version = 0,
    int Holds = 0,
    IReadOnlyList<long>? AlsoFloors = null,
    bool IsCacheable = false,
    ExceededQuota? Quota = null,
    bool HasOwnEnd = false,
    bool IsAwaited = false)
{
    public static readonly StoredCommandResult Queued = new(ErrorCode.Ok, Outcome.Queued);
    public static readonly StoredCommandResult NotAcquired = new(ErrorCode.LockNotAcquired, Outcome.NotAcquired);

    public static StoredCommandResult Done(long token = 0) => new(ErrorCode.Ok, Outcome.Done, token);

    public static StoredCommandResult Rejected(ErrorCode error) => new(error, Outcome.None);

    public static StoredCommandResult Exceeds(ExceededQuota quota) => new(ErrorCode.QuotaExceeded, Outcome.None, Quota: quota);

    /// <summary>Creates the result for a canceled acquire request.</summary>
    /// <param name="tokenGivenBack">
    /// The fencing token of the grant that the cancellation released, or 0 if the request had not been granted.
    /// </param>
    public static StoredCommandResult Cancelled(long tokenGivenBack = 0) =>
        new(ErrorCode.Ok, Outcome.Cancelled, tokenGivenBack);

    /// <summary>Hashes all fields that a snapshot stores.</summary>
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
            Kept = IsCacheable,
            Quota = Quota,
            OwnEnd = HasOwnEnd,
            Awaited = IsAwaited,
        };
        if (AlsoFloors is not null)
            result.AlsoFloors.Add(AlsoFloors);
        return result;
    }

    /// <summary>Converts this result to an <see cref="ApplyResult"/> and adds the error message, if any.</summary>
    /// <param name="waitIndex">
    /// The log index of the acquire request. It is ignored unless the outcome is <see cref="Outcome.Queued"/>.
    /// </param>
    public ApplyResult ToApplyResult(long waitIndex = 0) => new(
        ToCommandResult(),
        Outcome == Outcome.Queued ? waitIndex : 0,
        Error == ErrorCode.Ok ? null : Message());

    // For `LockAlreadyHeld`, a fencing token of 0 means that the session does not hold the lock yet, but is waiting for
    // it in another request.
    private string Message() => Error == ErrorCode.LockAlreadyHeld && Token == 0
        ? "This session is already waiting for the resource in another request."
        : Quota is not null ? QuotaRules.Describe(Quota)
        : ErrorText.Of(Error);
}
