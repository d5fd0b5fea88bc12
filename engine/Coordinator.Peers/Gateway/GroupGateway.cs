using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Peers;
using Coordinator.Peers.Threads;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// The entry point through which all client interfaces in this process access one Raft group. The gateway finds the
/// leader, keeps requests open across leadership changes, and completes requests that wait for a lock.
/// </summary>
/// <remarks>
/// This type is thread-safe. Expected rejections are returned as error codes and are never thrown. Invariant: the
/// gateway never retries a command that may have been proposed (safety rule 15).
/// </remarks>
public partial class GroupGateway : IAsyncDisposable
{
    private readonly int _group;
    private readonly TimeSpan _leaderTimeout;
    private readonly TimeProvider _time;
    private readonly SessionEndListeners _sessions;
    private readonly RequestBurstLimiter _bursts;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ConcurrentDictionary<Task, bool> _background = [];
    private volatile IReadOnlyList<PeerLoop> _peers = [];
    private long _changes;
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// A callback that reports which failures an acknowledged write can survive. The result is shown in the group
    /// status. If the callback is <see langword="null"/>, the status omits this information.
    /// </summary>
    internal Func<Durability?>? Durability { get; set; }

    /// <inheritdoc cref="IPeerHost.GetTolerance"/>
    internal Func<GroupStatusView, FailureTolerance> Tolerance { get; set; } = view => FailureTolerance.Of(view, _ => [PeerFailureDomain.SharedDatabase]);

    /// <inheritdoc cref="IPeerHost.GetSupportedLevels"/>
    internal Func<IReadOnlyList<SiloFeatureLevel>> SupportedLevels { get; set; } = () => [];

    /// <inheritdoc cref="IPeerHost.GetSecretKeys"/>
    internal Func<IReadOnlyList<SiloEncryptionKeyId>> SecretKeys { get; set; } = () => [];

    /// <summary>
    /// Returns whether this silo has started all of its peers, so that another silo can be stopped safely.
    /// </summary>
    internal Func<bool> HasTakenPart { get; set; } = () => true;

    internal Func<Storage.DatabaseHealth>? Database { get; set; }

    /// <inheritdoc cref="HostedGroup.LongWaits"/>
    internal Func<LongWaits?> LongWaits { get; set; } = () => null;

    /// <inheritdoc cref="IPeerHost.DescribeAbsent"/>
    internal Func<MemberFact, UnreportedPeerStatus> DescribeAbsent { get; set; } = _ => UnreportedPeerStatus.Unknown("");

    /// <summary>
    /// A callback that adds each peer's current silo to the group status. The callback is set if the membership records
    /// identify a peer's location by database. It is <see langword="null"/> if the records already name each peer's
    /// silo.
    /// </summary>
    internal Func<GroupStatus, GroupStatus>? AddSilos { get; set; }

    /// <summary>
    /// Initializes a gateway for an in-memory test double, so that the client interfaces can be tested without a group.
    /// </summary>
    protected GroupGateway(int group = 0)
        : this(group, TimeSpan.Zero, TimeProvider.System, others: null)
    {
    }

    /// <param name="others">The other silos, or <see langword="null"/> if all peers run in this process.</param>
    internal GroupGateway(int group, TimeSpan leaderTimeout, TimeProvider time, RemoteSiloStatusCache? others = null)
    {
        _group = group;
        _leaderTimeout = leaderTimeout;
        _time = time;
        _others = others;
        _sessions = new SessionEndListeners(group);
        _bursts = new RequestBurstLimiter(ReachLeaderAsync, RunInBackground, time);
        _forwarder = others is null ? null : new RequestForwarder(others, IsSuperseded, time);
        _grants = new GrantWaiter(
            group, (
                command, abandoned) => ExecuteAsync(command, NewOrigin(), abandoned), RunInBackground, leaderTimeout * 2, SingleThreadTimeProvider.For(time),
            _stopping.Token);
    }

    /// <summary>The group number.</summary>
    public int Group => _group;

    /// <summary>The number of events that may have changed the leader or this silo's view of the leader.</summary>
    internal long Changes => Interlocked.Read(ref _changes);

    /// <summary>
    /// Whether a linearizable request can be served now. This requires a leader that has a quorum and has committed an
    /// entry in its term.
    /// </summary>
    public virtual bool IsReady => GetUncertainty() is null && HasQuorum;

    /// <summary>Whether a leader with a quorum is known, even if this silo doubts its own membership.</summary>
    internal bool HasQuorum => _peers.Any(peer => peer.Status.IsReady) || IsLeaderServing();

    /// <summary>The feature level, or null if unknown. Reading it costs less than <see cref="GetStatus"/>.</summary>
    internal virtual int? KnownFeatureLevel => GroupStatusView.Of(_group, _peers, _others).FeatureLevel is > 0 and var level ? level : null;

    // A caller on a dedicated thread must not wait for requests that need the thread pool.
    private bool QueuesBursts => _others is not null && !SingleThreadTaskCombinators.IsDedicated;

    /// <summary>
    /// Proposes <paramref name="command"/> and returns its result. The result is never <see cref="Outcome.Queued"/>,
    /// because the task of a queued acquire request completes only when the request stops waiting.
    /// </summary>
    /// <param name="abandoned">
    /// Cancels the caller's wait with an <see cref="OperationCanceledException"/>, but does not cancel the command. The
    /// exception is an acquire request without a request ID, which cannot be retried. The gateway cancels such a
    /// request through the Raft log and releases the lock if it was already granted (safety rule 16).
    /// </param>
    public virtual Task<CommandAnswer> ExecuteAsync(Command command, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(command);
        return QueuesBursts && RequestBurstLimiter.AppliesTo(command)
            ? ExecuteInTurnAsync(command, abandoned)
            : ExecuteAsync(command, NewOrigin(), abandoned);
    }

    /// <summary>Executes a query. The read is linearizable unless the query requests a serializable read.</summary>
    public virtual Task<QueryAnswer> QueryAsync(Query query, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(query);
        return QueuesBursts && RequestBurstLimiter.AppliesTo(query) ? QueryInTurnAsync(query, abandoned) : QueryAsync(query, NewOrigin(), abandoned);
    }

    /// <summary>
    /// Adds the session to the next batched keep-alive entry, and completes when that entry is applied.
    /// </summary>
    public virtual Task<KeepAliveAnswer> KeepAliveAsync(long sessionId, CancellationToken abandoned) =>
        KeepAliveAsync(new SessionKeepAlive { SessionId = sessionId }, abandoned);

    /// <inheritdoc cref="KeepAliveAsync(long, CancellationToken)"/>
    public virtual Task<KeepAliveAnswer> KeepAliveAsync(SessionKeepAlive request, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(request);
        return KeepAliveAsync(request, NewOrigin(), abandoned);
    }

    /// <summary>
    /// Checks an operation against the group's access policy. Use this method for operations other than commands and
    /// queries, because replicas check only those two. Operators are authorized without a quorum.
    /// </summary>
    /// <returns><see langword="null"/> if the operation is allowed, or the error response otherwise.</returns>
    public virtual async Task<QueryAnswer?> AuthorizeAsync(Identity who, Permission permission, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(who);
        if (who.Operator)
            return null;
        var query = new Query { Identity = who, CheckAccess = new CheckAccess { Permission = permission } };
        if (QueryRules.Check(query) is { } rejection)
            return new QueryAnswer { Error = rejection.Code, Message = rejection.Message };
        QueryAnswer response = await QueryAsync(query, abandoned);
        // The query is valid, so InvalidRequest means that the group runs an older version without access checks. Such
        // a group has no access policy, so the operation is allowed.
        return response.Error is ErrorCode.Ok or ErrorCode.InvalidRequest ? null : response;
    }

    /// <summary>
    /// Calls <paramref name="ended"/> once when the session ends, or immediately if it has already ended. Dispose the
    /// result to unsubscribe.
    /// </summary>
    public virtual IDisposable OnSessionEnded(long sessionId, Action<SessionEnded> ended)
    {
        SessionEndListeners.Listener listener = _sessions.Add(sessionId, ended);
        RunInBackground(EndIfGoneAsync(listener));
        return listener;
    }

    /// <summary>Returns this silo's view of the group and its peers, for the status page.</summary>
    public virtual GroupStatus GetStatus()
    {
        GroupStatusView view = GroupStatusView.Of(_group, _peers, _others);
        FailureTolerance tolerance = Tolerance(view);
        GroupStatus status = GroupStatusBuilder.StatusOf(view, _others, SupportedLevels(), DescribeAbsent, GetUncertainty() ?? Notice) with
        {
            FailuresTolerated = tolerance.Failures,
            LimitedBy = tolerance.LimitedBy,
            Durability = Durability?.Invoke(),
            Database = Database?.Invoke(),
        };
        return AddSilos?.Invoke(status) ?? status;
    }

    /// <summary>Stops the background work. Later requests are rejected.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelInCallerContextAsync();
        LeadershipChanged();
        await Task.WhenAll(_background.Keys);
        GC.SuppressFinalize(this);
    }

    /// <inheritdoc cref="RequestBurstLimiter.QueueEarly"/>
    internal Task? QueueEarly(ClientFrame frame, CancellationToken abandoned) => frame switch
    {
        _ when !QueuesBursts => null,
        { Command: { } command } when RequestBurstLimiter.AppliesTo(command) => _bursts.QueueEarly(RequestBurstLimiter.SessionOf(command), abandoned),
        { Query: { } query } when RequestBurstLimiter.AppliesTo(query) => _bursts.QueueEarly(RequestBurstLimiter.Queries, abandoned),
        _ => null,
    };

    internal void Attach(IReadOnlyList<PeerLoop> peers)
    {
        _peers = peers;
        LeadershipChanged();
    }

    internal void SessionEnded(EndedSession session) => _sessions.Ended(session);

    internal void LeadershipChanged()
    {
        Interlocked.Increment(ref _changes);
        Interlocked.Exchange(
            ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).TrySetResult();
        _forwarder?.LeadershipChanged();
        if (IsCutFromLeader && !Interlocked.Exchange(ref _isMovingWatches, true))
            RunInBackground(MoveWatchesAsync());
    }

    /// <summary>Notifies the listener if the session ended before the callback was registered.</summary>
    private async Task EndIfGoneAsync(SessionEndListeners.Listener listener)
    {
        var query = new Query
        {
            GetSession = new GetSession { SessionId = listener.SessionId },
            Identity = new Identity { Operator = true },
        };
        try
        {
            QueryAnswer response = await QueryAsync(query, _stopping.Token);
            if (response.Error == ErrorCode.SessionNotFound)
                _sessions.Ended(listener.SessionId, "not found");
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The listener does not need to be notified. Clients learn that the silo is stopping when their connections
            // close.
        }
    }

    private RequestOrigin NewOrigin() => new(_time.GetTimestamp(), IsForwarded: false);

    /// <summary>Tracks work that <see cref="DisposeAsync"/> waits for.</summary>
    internal void RunInBackground(Task work)
    {
        if (work.IsCompletedSuccessfully)
            return;
        _background.TryAdd(work, true);
        work.ContinueWith(
            done => _background.TryRemove(done, out _), CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }
}
