using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>The service refused a request, or could not say what became of it; <see cref="Code"/> tells which.</summary>
public class CoordinatorException : Exception
{
    public CoordinatorException(ErrorCode code, string message) : base(message) => Code = code;

    public CoordinatorException(ErrorCode code, string message, Exception? innerException)
        : base(message, innerException) => Code = code;

    /// <summary>Stable: the same codes as in the HTTP interface.</summary>
    public ErrorCode Code { get; }
}

/// <summary>
/// A change was sent, and no response arrived in time. The change may or may not have been applied. A configuration write
/// is never applied after a later request of the same client to the same group, so a linearizable read shows its final
/// outcome. A change of the cluster's members can still complete later, and is safe to repeat.
/// </summary>
public sealed class CoordinatorOutcomeUnknownException(string message)
    : CoordinatorException(ErrorCode.OutcomeUnknown, message);

/// <summary>The client already has as many open requests as its options allow; this one was not begun.</summary>
public sealed class TooManyOpenRequestsException(string message)
    : CoordinatorException(ErrorCode.TooManyOpenRequests, message);

/// <summary>
/// The cluster did not answer within <see cref="CoordinatorClientOptions.RequestTimeout"/>, and nothing was changed: the
/// request was a read, was never sent, or was an acquire, which the client goes on withdrawing by itself.
/// </summary>
public sealed class CoordinatorTimeoutException(string message) : TimeoutException(message)
{
    /// <summary>
    /// Why the silos could not serve it, such as <see cref="ErrorCode.NoQuorum"/>; null: none has answered, and perhaps the address is wrong.
    /// </summary>
    public ErrorCode? Refusal { get; init; }
}

/// <summary>The wait ended before what was to be acquired was free. The cluster has confirmed that nothing is held.</summary>
public sealed class LockNotAcquiredException(string name, string message, HoldingDescription? description = null)
    : TimeoutException(message)
{
    /// <summary>Of what was not free.</summary>
    public string Name { get; } = name;

    /// <summary>
    /// Who held it and who waited for it just after the wait had ended; null if nobody did any more, or it could not be
    /// read.
    /// </summary>
    public HoldingDescription? Description { get; } = description;
}

/// <summary>
/// The revision is no longer kept, to be read or to be watched from. Read the keys as they are now, and watch from the
/// revision after that: see <see cref="CoordinatorConfiguration.SnapshotAsync"/>.
/// </summary>
public sealed class RevisionCompactedException(long compactedRevision, string message)
    : CoordinatorException(ErrorCode.Compacted, message)
{
    /// <summary>The oldest revision that can still be read; 0: the cluster did not say.</summary>
    public long CompactedRevision { get; } = compactedRevision;
}

/// <summary>
/// The key was not at the expected version or revision, or exists although it must not; nothing was changed. Somebody
/// else was faster: read it again, and decide again.
/// </summary>
public sealed class ConditionFailedException(string message) : CoordinatorException(ErrorCode.ConditionFailed, message);

/// <summary>
/// An operator has set a quota, and this would have exceeded it; nothing was changed, and the client does not ask again by itself.
/// Nothing that is held is ever lost by a quota.
/// </summary>
public sealed class QuotaExceededException(string kind, long limit, string? prefix, string message)
    : CoordinatorException(ErrorCode.QuotaExceeded, message)
{
    /// <summary>What there would be too much of: "sessions", "holdings", "waiters", "keys", "bytes" or "watches".</summary>
    public string Kind { get; } = kind;

    public long Limit { get; } = limit;

    /// <summary>The quota is for all names that begin so, whoever uses them; null: it is this caller's own.</summary>
    public string? Prefix { get; } = prefix;
}
