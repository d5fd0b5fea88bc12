using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>Combines a fencing token with its floors, so that readers always see values from the same grant.</summary>
/// <param name="Floors">For each resource, the lowest token that was still held at the time of the grant.</param>
internal sealed record Grant(long Token, IReadOnlyList<long> Floors);

/// <summary>
/// The grant of one acquire to one of the client's sessions, for one or several resources. Invariant: it is in its
/// session's list exactly while it is neither released nor lost.
/// </summary>
internal sealed class Holding(Session session, AcquireRequest request, IReadOnlyList<LocalQueue> queues) : ITimed
{
    private volatile Grant _grant = new(0, []);
    private volatile bool _isLeftToExpire;
    private volatile bool _isShared = request.IsShared;

    public Session Session { get; } = session;

    public AcquireRequest Request { get; } = request;

    /// <summary>The local queues that this grant occupies.</summary>
    public IReadOnlyList<LocalQueue> Queues { get; } = queues;

    public string Name => Request.Names[0];

    /// <summary>The request ID of the acquire.</summary>
    public required long RequestId { get; init; }

    /// <summary>The <see cref="AcquireOperation.Arrival"/> of the acquire that uses the lock.</summary>
    public long Arrival { get; set; }

    /// <summary>Whether this is a reentry that has no end of its own at the server (below feature level 10).</summary>
    public bool EndsWithGrant { get; set; }

    long ITimed.Id => RequestId;

    TimeSpan ITimed.Due { get; set; }

    int ITimed.HeapIndex { get; set; } = -1;

    /// <summary>The current token and floors, which an upgrade replaces. The handle reads them on any thread.</summary>
    public Grant Grant
    {
        get => _grant;
        set => _grant = value;
    }

    public long Token => _grant.Token;

    /// <summary>Whether the holder may only read. True from the start of a downgrade. The handle reads it on any thread.</summary>
    public bool IsShared
    {
        get => _isShared;
        set => _isShared = value;
    }

    /// <summary>The latest downgrade that the cluster has not confirmed, or null.</summary>
    public HoldingOperation? Downgrade { get; set; }

    /// <summary>
    /// The time for which the cluster is guaranteed not to revoke the grant, apart from the end of its session. It is
    /// <see langword="null"/> if there is no maximum hold.
    /// </summary>
    public SessionLifetime? Lifetime { get; set; }

    /// <summary>
    /// The monotonic time at which the client releases the grant itself. This enforces the maximum hold of a reentry
    /// whose original grant has a different limit or none. No other session can be granted the lock before then.
    /// </summary>
    public TimeSpan GiveBackAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>Whether the grant has been returned to a caller.</summary>
    public bool IsHandedOut { get; set; }

    /// <summary>The time at which the client last queried the remaining maximum hold.</summary>
    public TimeSpan MeasuredAt { get; set; } = TimeSpan.MinValue;

    /// <summary>
    /// Whether work under this grant can outlive the client, so that the session must expire instead of being closed.
    /// Any thread can set this property.
    /// </summary>
    public bool IsLeftToExpire
    {
        get => _isLeftToExpire;
        set => _isLeftToExpire = value;
    }

    /// <summary>Whether the holder has been notified of a release request.</summary>
    public bool IsReleaseRequested { get; set; }

    /// <summary>Whether the session can cache the lock after its handle is released.</summary>
    public bool IsKept { get; set; }

    /// <summary>
    /// The node in the list of unused cached locks, or <see langword="null"/> if a caller has the handle.
    /// </summary>
    public LinkedListNode<Holding>? Unused { get; set; }

    /// <summary>
    /// The result of the job run that this lock was acquired for. It is set before the release is requested.
    /// </summary>
    public RunResult? Result { get; set; }

    /// <summary>Whether the grant has a maximum hold whose remaining time must still be queried.</summary>
    public bool IsEndUnknown { get; set; }

    /// <summary>
    /// The acquire that receives this grant when the remaining maximum hold is known, or <see langword="null"/> after
    /// the grant has been returned.
    /// </summary>
    public AcquireOperation? Unmeasured { get; set; }

    /// <summary>
    /// The monitor of this grant's deadline. It is opaque to the machine, and only the client's threads know its type.
    /// </summary>
    public object? Monitor { get; set; }

    /// <summary>
    /// The node in the session's list, or <see langword="null"/> after a release has started or the grant or session is
    /// lost.
    /// </summary>
    public LinkedListNode<Holding>? Node { get; set; }

    /// <summary>
    /// The unconfirmed releases, one for each resource. A waiting caller is attached to the first one.
    /// </summary>
    public List<ReleaseOperation> Releasing { get; } = [];

    public void Take(CommandResult result)
    {
        Grant = new Grant(result.Token, [result.Floor, .. result.AlsoFloors]);
        IsKept = result.Kept;
    }

    public ReleaseLock ToReleaseLock(int part) => new()
    {
        Kind = Request.Kind,
        Name = Request.Names[part],
        Token = Token,
        Permits = Request.Permits,
        AcquireRequestId = RequestId,
        Unused = Request.LeavesTraces && !IsHandedOut,
        Result = Result,
    };

    /// <summary>
    /// Creates the command that downgrades this grant only. Other reentries that were granted the lock as exclusive
    /// keep it exclusive.
    /// </summary>
    public DowngradeLock ToDowngradeLock() => new() { Name = Name, Token = Token, AcquireRequestId = RequestId };
}
