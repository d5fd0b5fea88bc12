using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// The entry point to one group in this process, for every interface. It finds the leader, keeps requests open when
/// leadership changes, and ends waits for locks. Thread-safe. A refusal that is to be expected is an answer with an error
/// code, never an exception. Invariant: a command that may have been proposed is never proposed again here (rule 15).
/// </summary>
public partial class GroupGateway : IAsyncDisposable
{
    private readonly int _group;
    private readonly TimeSpan _leaderTimeout;
    private readonly TimeProvider _time;
    private readonly SessionEndListeners _sessions;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ConcurrentDictionary<Task, bool> _background = [];
    private volatile IReadOnlyList<PeerLoop> _peers = [];
    private long _changes;
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>What the status says of the faults that acknowledged writes survive; null: nothing.</summary>
    internal Func<Durability?>? Durability { get; set; }

    /// <inheritdoc cref="IPeerHost.GetSupportedLevels"/>
    internal Func<IReadOnlyList<SiloLevel>> SupportedLevels { get; set; } = () => [];

    /// <inheritdoc cref="IPeerHost.GetSecretKeys"/>
    internal Func<IReadOnlyList<SiloSecretKey>> SecretKeys { get; set; } = () => [];

    /// <summary>Whether this silo runs the peers that it has to run since its start, so that another silo may be stopped.</summary>
    internal Func<bool> HasTakenPart { get; set; } = () => true;

    internal Func<Storage.DatabaseHealth>? Database { get; set; }

    /// <inheritdoc cref="HostedGroup.LongWaits"/>
    internal Func<LongWaits?> LongWaits { get; set; } = () => null;

    /// <inheritdoc cref="IPeerHost.DescribeAbsent"/>
    internal Func<MemberFact, AbsentPeer> DescribeAbsent { get; set; } = _ => AbsentPeer.Unknown("");

    /// <summary>Adds the silos that peers run on, where the membership names databases; null: it names silos.</summary>
    internal Func<GroupStatus, GroupStatus>? AddSilos { get; set; }

    /// <summary>For a stand-in that answers from memory, so that the interfaces can be tested without a group.</summary>
    protected GroupGateway(int group = 0)
        : this(group, TimeSpan.Zero, TimeProvider.System, others: null)
    {
    }

    /// <param name="others">Null: there are none, all peers are here.</param>
    internal GroupGateway(int group, TimeSpan leaderTimeout, TimeProvider time, OtherSilos? others = null)
    {
        _group = group;
        _leaderTimeout = leaderTimeout;
        _time = time;
        _others = others;
        _sessions = new SessionEndListeners(group);
        _forwarder = others is null ? null : new RequestForwarder(others, IsSuperseded, time);
        _grants = new GrantWaiter(
            group, (command, abandoned) => ExecuteAsync(command, NewOrigin(), abandoned), RunInBackground, leaderTimeout * 2, time,
            _stopping.Token);
    }

    /// <summary>The group's number.</summary>
    public int Group => _group;

    /// <summary>Counts events that may have changed the leader, or who is taken for the leader here.</summary>
    internal long Changes => Interlocked.Read(ref _changes);

    /// <summary>Whether a linearizable request would be served now: a leader with a quorum that has committed in its term.</summary>
    public virtual bool IsReady =>
        Doubt() is null && (_peers.Any(peer => peer.Status.IsReady) || IsLeaderServing());

    /// <summary>
    /// Proposes <paramref name="command"/> and answers with what came of it; never <see cref="Outcome.Queued"/>: an
    /// acquire that waits is answered when the wait ends.
    /// </summary>
    /// <param name="abandoned">
    /// The caller no longer waits: the task ends with <see cref="OperationCanceledException"/>. The command itself
    /// stands; but an acquire without a request id, which nobody could ask for again, is cancelled in the log, and
    /// released if the grant came first (rule 16).
    /// </param>
    public virtual Task<CommandAnswer> ExecuteAsync(Command command, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(command);
        return ExecuteAsync(command, NewOrigin(), abandoned);
    }

    /// <summary>Linearizable unless the query says serializable.</summary>
    public virtual Task<QueryAnswer> QueryAsync(Query query, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(query);
        return QueryAsync(query, NewOrigin(), abandoned);
    }

    /// <summary>Joins the next gathered keep-alive entry; answered when that is applied.</summary>
    public virtual Task<KeepAliveAnswer> KeepAliveAsync(long sessionId, CancellationToken abandoned) =>
        KeepAliveAsync(new SessionKeepAlive { SessionId = sessionId }, abandoned);

    /// <inheritdoc cref="KeepAliveAsync(long, CancellationToken)"/>
    public virtual Task<KeepAliveAnswer> KeepAliveAsync(SessionKeepAlive request, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(request);
        return KeepAliveAsync(request, NewOrigin(), abandoned);
    }

    /// <summary>
    /// Whether the group's access policy lets somebody do what no entry or answer of the group is asked for. An operator needs no
    /// quorum.
    /// </summary>
    /// <returns>Null: it does.</returns>
    public virtual async Task<QueryAnswer?> AuthorizeAsync(Identity who, Permission permission, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(who);
        if (who.Operator)
            return null;
        var query = new Query { Identity = who, CheckAccess = new CheckAccess { Permission = permission } };
        if (QueryRules.Check(query) is { } refusal)
            return new QueryAnswer { Error = refusal.Code, Message = refusal.Message };
        QueryAnswer answer = await QueryAsync(query, abandoned);
        // The question is well asked, so it is an earlier program that does not know it: its group has no policy.
        return answer.Error is ErrorCode.Ok or ErrorCode.InvalidRequest ? null : answer;
    }

    /// <summary>
    /// Calls <paramref name="ended"/> once when the session ends, at once if it already has. Dispose to stop listening.
    /// </summary>
    public virtual IDisposable OnSessionEnded(long sessionId, Action<SessionEnded> ended)
    {
        SessionEndListeners.Listener listener = _sessions.Add(sessionId, ended);
        RunInBackground(EndIfGoneAsync(listener));
        return listener;
    }

    /// <summary>What is known here of the peers and the group, for the status page.</summary>
    public virtual GroupStatus GetStatus()
    {
        GroupStatus status = GroupDescriptions.StatusOf(GroupView.Of(_group, _peers, _others), _others, SupportedLevels(), DescribeAbsent, Doubt() ?? Notice) with
        {
            Durability = Durability?.Invoke(),
            Database = Database?.Invoke(),
        };
        return AddSilos?.Invoke(status) ?? status;
    }

    /// <summary>Ends the background work; requests after this are refused.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        LeadershipChanged();
        await Task.WhenAll(_background.Keys);
        GC.SuppressFinalize(this);
    }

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
    }

    /// <summary>The session may have ended before the callback was registered.</summary>
    private async Task EndIfGoneAsync(SessionEndListeners.Listener listener)
    {
        var query = new Query
        {
            GetSession = new GetSession { SessionId = listener.SessionId },
            Identity = new Identity { Operator = true },
        };
        try
        {
            QueryAnswer answer = await QueryAsync(query, _stopping.Token);
            if (answer.Error == ErrorCode.SessionNotFound)
                _sessions.Ended(listener.SessionId, "not found");
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // Clients learn that the silo stops when their connections end.
        }
    }

    private RequestOrigin NewOrigin() => new(_time.GetTimestamp(), IsForwarded: false);

    private void RunInBackground(Task work)
    {
        if (work.IsCompletedSuccessfully)
            return;
        _background.TryAdd(work, true);
        work.ContinueWith(
            done => _background.TryRemove(done, out _), CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }
}
