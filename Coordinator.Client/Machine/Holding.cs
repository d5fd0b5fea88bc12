using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>One object, so that token and floors are always of the same grant.</summary>
/// <param name="Floors">Of each resource, the lowest token still held on it at the grant.</param>
internal sealed record Grant(long Token, IReadOnlyList<long> Floors);

/// <summary>
/// What one acquire was granted to one of the client's sessions: one resource, or several together. Invariant: in its
/// session's list exactly while neither released nor lost.
/// </summary>
internal sealed class Holding(Session session, AcquireRequest request, IReadOnlyList<LocalQueue> queues) : ITimed
{
    private volatile Grant _grant = new(0, []);
    private volatile bool _isLeftToExpire;
    private volatile bool _isShared = request.IsShared;

    public Session Session { get; } = session;

    public AcquireRequest Request { get; } = request;

    /// <summary>The client's own queues that it occupies.</summary>
    public IReadOnlyList<LocalQueue> Queues { get; } = queues;

    public string Name => Request.Names[0];

    /// <summary>Of its acquire.</summary>
    public required long RequestId { get; init; }

    /// <summary>The <see cref="AcquireOperation.Arrival"/> of the acquire that uses the lock.</summary>
    public long Arrival { get; set; }

    long ITimed.Id => RequestId;

    TimeSpan ITimed.Due { get; set; }

    int ITimed.HeapIndex { get; set; } = -1;

    /// <summary>Another one after an upgrade. Its handle reads it here, in any thread.</summary>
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

    /// <summary>How long the cluster is certain to leave it, apart from its session; null without a maximum.</summary>
    public SessionLifetime? Lifetime { get; set; }

    /// <summary>
    /// When this client gives it back: who enters once more what has another maximum, or none, has his own here. By the monotonic clock;
    /// nobody else is granted it meanwhile.
    /// </summary>
    public TimeSpan GiveBackAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>A caller has it, or has had it.</summary>
    public bool IsHandedOut { get; set; }

    /// <summary>When the cluster was last asked how much of its maximum is left.</summary>
    public TimeSpan MeasuredAt { get; set; } = TimeSpan.MinValue;

    /// <summary>
    /// Something works under it that may go on after the client's end: nobody else gets it before its session has expired. Set in any thread.
    /// </summary>
    public bool IsLeftToExpire
    {
        get => _isLeftToExpire;
        set => _isLeftToExpire = value;
    }

    /// <summary>Its holder was told that others would have it released.</summary>
    public bool IsReleaseRequested { get; set; }

    /// <summary>The session may go on holding it when its handle is released.</summary>
    public bool IsKept { get; set; }

    /// <summary>Its place among those that are held and not used; null: somebody has its handle.</summary>
    public LinkedListNode<Holding>? Unused { get; set; }

    /// <summary>How the run of a job ended that it was taken for. Set before its release is asked for.</summary>
    public RunResult? Result { get; set; }

    /// <summary>It has a maximum, and how much is left of it has still to be asked for.</summary>
    public bool IsEndUnknown { get; set; }

    /// <summary>Whose caller gets it once it is known how much of its maximum is left; null once handed out.</summary>
    public AcquireOperation? Unmeasured { get; set; }

    /// <summary>What watches this holding's deadline: the client's threads know its type.</summary>
    public object? Monitor { get; set; }

    /// <summary>Null once a release is under way, or it or the session is lost.</summary>
    public LinkedListNode<Holding>? Node { get; set; }

    /// <summary>Its releases that are not confirmed, one for each resource; the caller, if there is one, waits for the first.</summary>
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

    /// <summary>Others who are told that it is exclusive go on being told so.</summary>
    public DowngradeLock ToDowngradeLock() => new() { Name = Name, Token = Token, AcquireRequestId = RequestId };
}
