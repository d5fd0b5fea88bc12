using Coordinator.Contracts;
using static Coordinator.Contracts.ErrorCode;
using static Coordinator.Server.Http.ApiBody;
using static Coordinator.Server.Http.ApiField;
using static Coordinator.Server.Http.CommonFields;

namespace Coordinator.Server.Http;

/// <summary>Describes the routes for locks, semaphores, elections and leases.</summary>
internal static class LockApiOperations
{
    private static readonly ApiField Kind = Choice("kind", "Selects one kind of resource.", Enum.GetValues<HoldingKind>().Select(HoldingJson.KindName));
    private static readonly ApiField Value = Text("value", "The value that the leader publishes.");
    private static readonly ApiField Permits = Number("permits", "The number of permits.", max: Limits.PermitsMax) with { Errors = [InvalidPermits] };
    private static readonly ApiField PermitLimit = Permits with { Name = "limit", Description = "The semaphore's total number of permits." };
    private static readonly ApiField AcquireRequestId = Number("acquireRequestId", "Selects a hold by the request ID of its acquire request.");
    private static readonly ApiField TraceId = Text("traceId", "Shown to waiters. The default comes from the traceparent header.");
    private static readonly ApiField LockDelay = HoldTime("lockDelaySeconds", "Blocks grants this long after an expiry.", Limits.LockDelayMax);
    private static readonly ApiField[] ByOperator = [Text("reason", "The reason, which the holder sees."), Token, .. OptionalSession];
    private static readonly ApiBody Released = Json<HoldingResultJson>(["released"], ["holds"]);
    private static readonly ApiBody Lease = Json<HoldingResultJson>(["leaseId", "token", "expiresInSeconds"]);
    private static readonly ApiField LeaseId = Id("leaseId", "The lease.").Required() with { Errors = [LeaseNotFound] };

    private static readonly ApiField Also = ApiField.List(
        "also", "Further resources. Either all are granted or none.", Text("name", "The resource's name.").Required(),
        Choice("kind", "The default is lock.", "lock", "semaphore"), Choice("mode", "The mode of a lock.", "exclusive", "shared"), Permits, PermitLimit) with
    {
        Errors = [TooManyResources, InvalidPermits, LimitMismatch],
    };

    public static readonly ApiOperation AcquireLock = Acquire(
        "acquireLock", "Acquires a lock.", Choice("mode", "The default is exclusive.", "exclusive", "shared", "upgradeable", "upgrade"), Also,
        HoldTime("atLeastSeconds", "Excludes other sessions this long after the grant.", Limits.HoldMax),
        Flag("reentrant", "Lets the holder acquire the lock again."), AcquireRequestId);

    public static readonly ApiOperation ReleaseLock = Release("releaseLock", "Releases a lock.");

    public static readonly ApiOperation DowngradeLock = new(
        "downgradeLock", "Makes an exclusive lock shared.", Json<HoldingResultJson>(["token"]), [.. InSession, Token, AcquireRequestId], LockNotHeld);

    public static readonly ApiOperation AcquireSemaphore = Acquire("acquireSemaphore", "Acquires permits.", PermitLimit.Required(), Permits, Also);

    public static readonly ApiOperation ReleaseSemaphore = Release("releaseSemaphore", "Releases permits.", Permits);

    public static readonly ApiOperation SetLimit = new(
        "setSemaphoreLimit", "Changes the limit of a semaphore that is in use.", Json<HoldingResultJson>(["limit"]),
        [PermitLimit.Required(), .. OptionalSession], LockNotFound);

    public static readonly ApiOperation Campaign = Acquire("campaign", "Campaigns for leadership.", Value);

    public static readonly ApiOperation Resign = Release("resign", "Gives up leadership.");

    public static readonly ApiOperation Proclaim = new(
        "proclaim", "Changes the leader's value.", Json<HoldingResultJson>(["token"]), [.. InSession, Value, Token], LockNotHeld);

    public static readonly ApiOperation HandOver = new(
        "handOver", "Promotes a waiting candidate.", Released, [.. InSession, Id("toSessionId", "The candidate's session.").Required(), Token],
        LockNotHeld, CandidateNotFound);

    public static readonly ApiOperation AcquireLease = new(
        "acquireLease", "Acquires a lease, without a session.", Lease, [Ttl, Text("owner", "Free text for listings."), Nonce, TraceId, LockDelay],
        LockNotAcquired, TooManyLeases, GrantsHeldBack);

    public static readonly ApiOperation RenewLease = new("renewLease", "Renews a lease.", Lease, [LeaseId]);

    public static readonly ApiOperation ReleaseLease = new("releaseLease", "Releases a lease.", Json<HoldingResultJson>(["leaseId", "released"]), [LeaseId]);

    public static readonly ApiOperation Search = new(
        "searchHoldings", "Searches locks, semaphores, elections and leases.", Json<SearchPageJson>(["holdings"], ["next"]),
        [
            Flag("waited", "Selects resources that have waiters."), Flag("partitions", "False omits the locks of partitioned services."), Kind,
            Text("text", "Searches names, holders and waiters."), .. Listing,
        ]);

    public static readonly ApiOperation ListPast = new(
        "listPastHoldings", "Lists former holders, most recent first.", Json<PastHoldingPageJson>(),
        [
            Text("name", "Selects one resource."), Prefix, Kind, Time("at", "Selects the holders at this time."), Time("from", "The start of an interval."),
            Time("to", "The end of an interval."), Number("before", "The last number of the previous page."), Limit, .. Read,
        ]);

    public static readonly ApiOperation ListForced = new(
        "listForcedReleases", "Lists forced releases, oldest first.", Json<ForcedReleasePageJson>(), [AfterNumber, Limit, .. Read]);

    public static ApiOperation List(HoldingKind kind, string plural) => new($"list{kind}s", $"Lists {plural}.", Json<HoldingPageJson>([plural]), Listing);

    public static ApiOperation Get(HoldingKind kind)
    {
        ApiOperation get = new($"get{kind}", $"Returns the current state of one {HoldingJson.KindName(kind)}.", Json<HoldingJson>(), Read, LockNotFound);
        return kind != HoldingKind.Election ? get : get with
        {
            Fields = [.. Read, Flag("observe", "Streams changes of the leader."), LastEventId],
            Errors = [LockNotFound, TooManyWatches],
            Events = [("leader", typeof(LeaderEventJson))],
        };
    }

    public static ApiOperation ForceRelease(HoldingKind kind) =>
        new($"forceRelease{kind}", "Ends a hold immediately.", Json<HoldingResultJson>(["released"]), ByOperator, LockNotFound);

    public static ApiOperation RequestRelease(HoldingKind kind) =>
        new($"requestRelease{kind}", "Asks the holders to release.", Json<HoldingResultJson>(["requested"]), ByOperator, LockNotFound);

    private static ApiField HoldTime(string name, string description, TimeSpan max) =>
        Seconds(name, description, TimeSpan.Zero, max) with { Errors = [InvalidHoldTime] };

    private static ApiOperation Acquire(string id, string summary, params ApiField[] fields) => new(
        id, summary, Json<HoldingResultJson>(["sessionId", "token", "floor"], ["holds", "also"]),
        [
            .. InSession,
            Seconds("waitSeconds", "The time to wait. The default is a single try.", TimeSpan.Zero, Limits.WaitMax).OrWord(AcquireReleaseResource.Unbounded),
            HoldTime("maxHoldSeconds", "Revokes the grant after this time. 0 means no limit.", Limits.HoldMax), LockDelay,
            Text("label", "Shown to waiters."), TraceId, Flag("concurrent", "Declares that the session works while waiting."), .. fields,
        ],
        LockNotAcquired, LockAlreadyHeld, LockNotHeld, DeadlockDetected, UpgradeInProgress, GrantsHeldBack, InvalidWait, TooManyWaiters, TooManyHoldings,
        TooManyReentries);

    private static ApiOperation Release(string id, string summary, params ApiField[] fields) =>
        new(id, summary, Released, [.. InSession, Token, AcquireRequestId, .. fields], LockNotHeld, HoldingAmbiguous);
}
