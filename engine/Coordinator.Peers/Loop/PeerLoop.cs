using Coordinator.Contracts;
using Coordinator.Peers.Gateway;
using Coordinator.Peers.Leaders;
using Coordinator.Peers.Memory;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Log;
using Coordinator.Peers.Storage.Rollbacks.Hosts;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Peers.Telemetry;
using Coordinator.Peers.Threads;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.Memory;
using Coordinator.Replica.Messages;
using Coordinator.Replica.Requests;
using Coordinator.Replica.State;
using Coordinator.Replica.State.GracePeriods;
using Coordinator.Replica.Storage;
using Coordinator.Replica.Watches;
using Microsoft.Extensions.Logging;

namespace Coordinator.Peers.Loop;

/// <summary>
/// Runs one peer and exclusively owns its replica. Requests, messages and storage results arrive through an inbox. Each
/// iteration of the loop, called a turn, feeds the queued inputs to the replica and then executes the resulting
/// effects.
/// </summary>
/// <remarks>
/// Invariants: a turn never waits, so a slow caller or database cannot block Raft. Turns run on the database's
/// <see cref="PeerThreads"/>, where the continuations of requests never run. Only a peer that has other peers also runs
/// turns on the thread pool.
/// </remarks>
internal sealed class PeerLoop : IAsyncDisposable
{
    /// <summary>The stop reason of a peer that stopped because its silo is stopping.</summary>
    internal const string OrderlyStop = "The instance is stopping.";

    /// <summary>The stop reason of a peer whose rows are about to be deleted.</summary>
    internal const string HasLeft = "It has left the group.";

    /// <summary>The maximum number of requests in the inbox. Further requests are rejected as overloaded.</summary>
    internal const int MaxRequests = 16_384;

    /// <summary>
    /// The maximum number of Raft messages in the inbox. Further messages are dropped, as on a congested network.
    /// </summary>
    internal const int MaxMessages = 16_384;

    /// <summary>
    /// The maximum number of inputs that one loop iteration processes, so that a flood of inputs does not delay the
    /// responses to earlier ones.
    /// </summary>
    private const int MaxBatch = 8_192;

    /// <summary>
    /// The number of responses from which another thread starts a turn's write. Fewer responses take less time to
    /// deliver than a thread takes to wake.
    /// </summary>
    private const int ManyResponses = 16;

    private static readonly TimeSpan RollbackLogInterval = TimeSpan.FromMinutes(1);

    private readonly WorkQueue<PeerLoopInput> _inbox;
    private readonly ReplicaMachine _replica;
    private readonly PeerStorageWorker _storage;
    private readonly Action<Envelope> _send;
    private readonly Action<EndedSession> _sessionEnded;
    private readonly Action _leadershipChanged;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly long _startedAt;
    private readonly long _electionTimeoutUs;
    private readonly PeerTickSubscription _ticks;
    private readonly MessageCoalescer _outgoing;
    private readonly bool _isShared;
    private readonly FailoverGuard? _failovers;
    private GracePeriod _reportedHolds;
    private volatile bool _needsNewVerdict;
    private volatile bool _isDamageRefuted;
    private int _requests;
    private int _messages;
    private int _tickQueued;

    /// <summary>
    /// The timestamp of the last warning about a possible rollback. The warning is logged when a caller reports a log
    /// index that is higher than the group's index. The warning is rate-limited, because any client can send an
    /// arbitrary index.
    /// </summary>
    private long? _rollbackLoggedAt;
    private volatile ReplicaStatus _status;

    /// <param name="send">Sends an envelope to another peer on a best-effort basis. Must not block.</param>
    /// <param name="sessionEnded">Called for each session that ends. Must not block.</param>
    /// <param name="leadershipChanged">Called when the role, leader or service state changes. Must not block.</param>
    internal PeerLoop(
        ReplicaOptions options, ActivatedPeer activated, PeerDatabase database, string owner, Action<Envelope> send,
        Action<EndedSession> sessionEnded, Action leadershipChanged, TimeProvider time, ILogger log)
    {
        _time = time;
        _log = log;
        _send = send;
        _sessionEnded = sessionEnded;
        _leadershipChanged = leadershipChanged;
        _startedAt = time.GetTimestamp();
        _electionTimeoutUs = options.ElectionTimeoutUs;
        StorageId = activated.Loaded.StorageId;
        _isShared = activated.IsShared;
        _failovers = activated.Failovers;
        Database = database;
        Memory = options.Memory;
        Listings = new ListingLimiter(options.Memory);

        _inbox = new WorkQueue<PeerLoopInput>(database.Threads, RunTurn);
        _replica = new ReplicaMachine(options, activated.Loaded, NowUs(), activated.Evidence) { Clocks = activated.Clocks };
        SnapshotLoadLimiter.OfProcess.Release(Key);
        _storage = new PeerStorageWorker(
            activated.Loaded.Key, database, activated.DurabilityMarker, owner, Post, time, log, activated.Committed, _failovers);
        UseVerifiedRun(activated.Loaded.Epoch, activated.Loaded.DatabaseStart);

        _status = _replica.GetStatus();
        if (_status.Service is ServiceState.Stopped or ServiceState.Quarantined)
            PeerHostLogMessages.PeerHalted(log, Key, _status.Service, _status.Detail ?? "");

        _outgoing = new MessageCoalescer(Send, PostTick, time);
        _ticks = new PeerTickSubscription(options, PostTick, time);
        database.AddRunningPeer(this);

        // Opening a connection can need the thread pool, which might be starved by the time of the first read.
        if (IsAlone)
            database.ConnectForEpochReads(Key);
        if (activated.HasUnprovenDamage)
            _storage.BeginDamageChecks();

        // Subscribe last, because a tick can start the first turn immediately.
        _ticks.Follow(_replica, IsSelfContained, hasTicked: false);
        database.Outage.Changed += PostTick;
    }

    public PeerId Peer => Key.Peer;

    internal PeerKey Key => _replica.Key;

    /// <summary>
    /// The storage ID of the peer's rows. The peer is a member only if the membership lists the same ID.
    /// </summary>
    internal Guid StorageId { get; }

    /// <summary>The database that stores the peer's rows.</summary>
    internal PeerDatabase Database { get; }

    /// <inheritdoc cref="ReplicaOptions.Memory"/>
    internal MemoryLimits? Memory { get; }

    internal ListingLimiter Listings { get; }

    /// <inheritdoc cref="LoadedPeer.DatabaseStart"/>
    internal long DatabaseStart { get; private set; }

    /// <summary>The record of why the peer was added, or <see langword="null"/> for an initial peer.</summary>
    internal PeerAddition? Addition { get; set; }

    /// <summary>
    /// Whether the peer recovers automatically from a database rollback at its next activation. This setting applies
    /// only if the group has no other peers.
    /// </summary>
    internal bool RenewsStorage { get; init; }

    /// <summary>
    /// Whether the host moves peers between processes. In other hosts, a takeover shows that two servers were given the
    /// same database.
    /// </summary>
    internal bool IsTakeoverRoutine { get; init; }

    /// <summary>
    /// Whether the peer has stopped and must be activated again, to recover from a database rollback or because its
    /// suspected damage was refuted.
    /// </summary>
    internal bool IsToBeRenewed => _needsNewVerdict || _isDamageRefuted || RecoversFromRollback;

    private bool RecoversFromRollback => RenewsStorage && _status is { IsOutdated: true, Membership.Peers.Count: 1 };

    /// <summary>
    /// A callback that runs at the end of each loop iteration, after the peer's status is published. The callback may
    /// be skipped for the first iteration and must not block.
    /// </summary>
    internal Action? TurnEnded { get; init; }

    /// <summary>The peer's status at the end of the last loop iteration.</summary>
    public ReplicaStatus Status => _status;

    private bool IsAlone => _status.Membership.Peers.Count == 1;

    /// <summary>Returns whether all peers run in this application, which can block its thread pool.</summary>
    internal Func<bool>? AreAllPeersLocal { get; init; }

    private bool IsSelfContained => IsAlone || AreAllPeersLocal?.Invoke() == true;

    // Each turn sends messages to the other peers, so it pays to let the pool's queued work add its requests first. A
    // dedicated thread would start at the first request, which doubles the messages under load.
    private bool BatchesOnPool => !IsSelfContained && Thread.CurrentThread.IsThreadPoolThread;

    /// <summary>
    /// Queues a Raft message. Returns <see langword="false"/> and drops the message if the inbox is full.
    /// </summary>
    internal bool TryPost(Envelope envelope)
    {
        // Serialize the snapshot of a leader in this process on the sending thread, and not in this peer's turn.
        _ = envelope.Message.Snapshot?.Data;
        if (Interlocked.Increment(ref _messages) <= MaxMessages && _inbox.TryAdd(new PeerLoopInput.FromPeer(envelope)))
            return true;

        Interlocked.Decrement(ref _messages);
        return false;
    }

    /// <summary>
    /// Queues a command. Returns <see langword="false"/> and has no effect if the inbox is full or closed.
    /// </summary>
    internal bool TryPost(AwaitableCommand future) => TryPostRequest(future, static (replica, ticket) => ticket.SubmitTo(replica));

    internal bool TryPost(AwaitableQuery future) => TryPostRequest(future, static (replica, ticket) => replica.Submit(ticket));

    internal bool TryPost(AwaitableKeepAlive future) => TryPostRequest(future, static (replica, ticket) => replica.Submit(ticket));

    internal bool TryPost(AwaitableSnapshotRequest future) => TryPostRequest(future, static (replica, ticket) => replica.Submit(ticket));

    internal bool TryPost(AwaitableWatchRequest future) => TryPostRequest(future, static (replica, ticket) => replica.Submit(ticket));

    internal void Post(PeerLoopInput input) => _inbox.TryAdd(input);

    /// <summary>
    /// Queues a call on the replica, which only the loop may access. The call is ignored if the peer has stopped.
    /// </summary>
    internal void Post(Action<ReplicaMachine> call) => Post(new PeerLoopInput.Call(call));

    /// <summary>
    /// Stops the peer before its rows are deleted, so that the missing rows are not reported as data loss.
    /// </summary>
    internal void Retire() => _inbox.TryAdd(new PeerLoopInput.Halt(ServiceState.Stopped, HasLeft));

    /// <summary>
    /// Stops the loop and waits for the write in flight. Pending requests complete with the outcome that is known so
    /// far.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        Database.Outage.Changed -= PostTick;
        _inbox.TryAdd(new PeerLoopInput.Halt(ServiceState.Stopped, OrderlyStop));
        await _inbox.CloseAsync();
        _outgoing.Dispose();
        _ticks.Stop();
        await _storage.DisposeAsync();
        Database.RemoveRunningPeer(this);
    }

    private bool TryPostRequest<TFuture>(TFuture future, Action<ReplicaMachine, TFuture> submit)
    {
        if (Interlocked.Increment(ref _requests) <= MaxRequests
            && _inbox.TryAdd(new PeerLoopInput.Request<TFuture>(future, submit), afterPoolWork: BatchesOnPool))
        {
            return true;
        }

        Interlocked.Decrement(ref _requests);
        return false;
    }

    private void PostTick()
    {
        // Queue at most one tick, so that a slow loop does not build up a backlog.
        if (Interlocked.Exchange(ref _tickQueued, 1) == 0)
            _inbox.TryAdd(PeerLoopInput.Tick.Instance);
    }

    private void RunTurn()
    {
        try
        {
            Turn();
        }
        catch (Exception broken)
        {
            // An invariant was violated or a command could not be parsed, so the peer must stop (safety rule 4). The
            // loop keeps draining the inbox, so that pending and new requests get a response.
            PeerHostLogMessages.PeerBroken(_log, Key.ToString(), broken);
            Execute(_replica.Break($"{broken.GetType().Name}: {broken.Message}"));
        }
    }

    private void Turn()
    {
        _replica.BeginTurn(NowUs(), _time.GetUtcNow().ToUnixTimeMilliseconds());
        bool hasTicked = false;
        for (int count = 0; count < MaxBatch && _inbox.TryTake(out PeerLoopInput? input); count++)
        {
            hasTicked |= input is PeerLoopInput.Tick;
            Feed(input);
        }

        _replica.InputsEnded(NowUs());
        Execute(_replica.EndTurn());
        _ticks.Follow(_replica, IsSelfContained, hasTicked);
    }

    private void Feed(PeerLoopInput input)
    {
        switch (input)
        {
            case PeerLoopInput.FromPeer message:
                Interlocked.Decrement(ref _messages);
                _replica.Receive(message.Envelope);
                LostLeaderHandler.CampaignIfAhead(this, message.Envelope.Message, _time);
                break;
            case PeerLoopInput.Request request:
                Interlocked.Decrement(ref _requests);
                request.SubmitTo(_replica);
                break;
            case PeerLoopInput.Call call:
                call.Invoke(_replica);
                break;
            case PeerLoopInput.WriteEnded write:
                _replica.WriteEnded(write.Epoch, write.Outcome);
                if (_replica.Service == ServiceState.Suspended)
                    _replica.RejectWaitingReads();
                break;
            case PeerLoopInput.EpochRead { Available: true } read:
                _replica.EpochRead(read.Requested, read.Stored);
                break;
            case PeerLoopInput.EpochRead read:
                _replica.EpochUnavailable(read.Requested);
                break;
            case PeerLoopInput.EpochReadOnOtherServer read:
                _replica.EpochReadOnOtherServer(read.Requested, read.Stored);
                break;
            case PeerLoopInput.SnapshotWritten snapshot:
                _replica.SnapshotStored(snapshot.Epoch, snapshot.Id, snapshot.Size);
                break;
            case PeerLoopInput.Reactivated reactivated:
                Resume(reactivated);
                break;
            case PeerLoopInput.RunVerified verified:
                UseVerifiedRun(verified.Epoch, verified.DatabaseStart);
                break;
            case PeerLoopInput.RunRejected:
                _needsNewVerdict = true;
                _replica.Halt(ServiceState.Suspended, "The database has failed over or restarted, and might have lost the changes of another instance.");
                break;
            case PeerLoopInput.DurabilityMarkerRecorded recorded:
                OnDurabilityMarkerRecorded(recorded.Mark);
                break;
            case PeerLoopInput.RolledBack rolledBack:
                _replica.WentBack(rolledBack.Why);
                break;
            case PeerLoopInput.DamageRefuted:
                _isDamageRefuted = true;
                _leadershipChanged();
                break;
            case PeerLoopInput.LostOnNewRun when _isShared:
                _needsNewVerdict = true;
                _leadershipChanged();
                break;
            case PeerLoopInput.Replaced replaced:
                _replica.Replaced(replaced.Epoch);
                break;
            case PeerLoopInput.Halt halt:
                _replica.Halt(halt.State, halt.Why);
                break;
            case PeerLoopInput.Tick:
                Volatile.Write(ref _tickQueued, 0);
                break;
        }
    }

    /// <summary>Lets the replica end its rollback check, and starts an election soon if that check took long.</summary>
    private void OnDurabilityMarkerRecorded(StorageMark mark)
    {
        // The first activation is excluded, because a new group has its own order of candidates.
        bool isRestartCheck = _replica.Service == ServiceState.Comparing && mark.Epoch > 1;
        bool isLongCheck = isRestartCheck && NowUs() >= _electionTimeoutUs;

        _replica.MarkerRecorded(mark);

        if (isLongCheck && _replica.Service == ServiceState.Running)
            LostLeaderHandler.CampaignAfterLongCheck(this, _replica, _time);
    }

    private void Resume(PeerLoopInput.Reactivated reactivated)
    {
        _replica.Reactivated(reactivated.Loaded);
        SnapshotLoadLimiter.OfProcess.Release(Key);
        if (reactivated.IsRunUnverified)
            _replica.AwaitRunVerification();
        else
            UseVerifiedRun(reactivated.Loaded.Epoch, reactivated.Loaded.DatabaseStart);

        if (IsAlone)
            _replica.Campaign();
    }

    private void UseVerifiedRun(long epoch, long databaseStart)
    {
        _replica.RunVerified(epoch, _failovers?.GrantDelay ?? TimeSpan.Zero);
        DatabaseStart = databaseStart;
    }

    /// <summary>Lets the host remember this turn's TTLs before any caller can rely on them (safety rule 35).</summary>
    private void ReportHolds(ReplicaEffects effects)
    {
        if (effects.Persist is null && _replica.LongestHolds == _reportedHolds)
            return;

        _reportedHolds = _replica.LongestHolds;
        _failovers?.OnServing(_reportedHolds);
    }

    private void Execute(ReplicaEffects effects)
    {
        ReportHolds(effects);
        BeginIo(effects);

        // Publish the status before sending the responses. A caller that has received a response then also sees the
        // effect of its request in the status.
        ReplicaStatus before = _status;
        PublishStatus();
        DeliverResponses(effects);

        LogWarnings(effects);
        if (effects.LeadershipChanged)
        {
            PeerHostLogMessages.PeerChanged(_log, before, _status, IsTakeoverRoutine);
            _leadershipChanged();
        }

        if (_status.StateDisputed && !before.StateDisputed)
            PeerHostLogMessages.StateDisputed(_log, Key);

        TurnEnded?.Invoke();
    }

    /// <summary>Sends the turn's messages and starts its storage work.</summary>
    private void BeginIo(ReplicaEffects effects)
    {
        foreach (Envelope envelope in effects.Send)
            _outgoing.Send(envelope);
        _outgoing.EndTurn();

        _storage.Begin(effects);
        int responses = effects.Completed.Count + effects.Responded.Count + effects.WatchResponses.Count + effects.KeptAlive.Count;
        if (responses >= ManyResponses)
            Database.Threads.HandOver();
    }

    /// <summary>Publishes the replica's status, with the details that only the host knows.</summary>
    private void PublishStatus()
    {
        ReplicaStatus status = _replica.GetStatus();
        bool usesDatabase = status.Service is ServiceState.Running or ServiceState.Suspended;
        _status = usesDatabase && Database.Outage.Problem is { } problem ? status with { Detail = problem } : status;

        // A host that observes only the published status learns from this change that it must activate the peer again.
        if (_isDamageRefuted)
            _status = status with { Detail = "The stored data is readable again, and the store is reopening." };
        if (status.IsReplaced && !IsTakeoverRoutine)
            _status = status with { Detail = $"{status.Detail} Another server uses the same database. Stop one of the two servers." };
    }

    private void DeliverResponses(ReplicaEffects effects)
    {
        foreach ((CommandTicket ticket, long waitIndex) in effects.Queued)
            (ticket as AwaitableCommand)?.SetQueued(waitIndex);
        foreach ((CommandTicket ticket, CommandResponse response) in effects.Completed)
            (ticket as AwaitableCommand)?.SetResponse(response);
        foreach ((QueryTicket ticket, QueryResponse response) in effects.Responded)
            ((AwaitableQuery)ticket).SetResponse(response);
        foreach ((WatchTicket ticket, WatchPage page) in effects.WatchResponses)
            ((AwaitableWatchRequest)ticket).SetPage(page);
        foreach ((SaveTicket ticket, SaveOutcome outcome) in effects.Saved)
            ((AwaitableSnapshotRequest)ticket).SetOutcome(outcome);
        foreach ((KeepAliveTicket ticket, KeepAliveResponse response) in effects.KeptAlive)
            ((AwaitableKeepAlive)ticket).SetResponse(response);

        foreach (EndedSession session in effects.SessionsEnded)
            _sessionEnded(session);
    }

    private void LogWarnings(ReplicaEffects effects)
    {
        foreach (ReplicaWarning warning in effects.Warnings)
            PeerHostLogMessages.Warn(_log, Key.ToString(), warning, Database.Outage);

        if (effects.MarkedIndex != 0 && IsRollbackWarningDue())
        {
            _rollbackLoggedAt = _time.GetTimestamp();
            PeerHostLogMessages.CallerHasSeenMore(_log, Key.Group, effects.MarkedIndex, _status.AppliedIndex);
        }

        if (effects.WentBack is { } why && !IsToBeRenewed)
            PeerHostLogMessages.StorageRolledBack(_log, Key, why);
    }

    private bool IsRollbackWarningDue() => _rollbackLoggedAt is not { } loggedAt || _time.GetElapsedTime(loggedAt) > RollbackLogInterval;

    private void Send(Envelope envelope)
    {
        WriteLatencyMetrics.MessageSent();
        if (envelope.Message.Snapshot is null)
            _send(envelope);
        else
            _ = _storage.GuardAsync(SendSnapshotAsync(envelope));
    }

    /// <summary>
    /// Measures and sends a snapshot in the background. Measuring a large snapshot takes seconds, as does serializing
    /// it for a peer in this process. Neither must block the peer loop or the connection to the other silo.
    /// </summary>
    private Task SendSnapshotAsync(Envelope envelope) => Task.Run(() =>
    {
        _ = envelope.Message.Snapshot!.Length;
        _send(envelope);
    });

    private long NowUs() => (long)_time.GetElapsedTime(_startedAt).TotalMicroseconds + 1;
}
