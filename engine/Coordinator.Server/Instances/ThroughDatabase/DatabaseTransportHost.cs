using System.Collections.Concurrent;
using System.Diagnostics;
using Coordinator.Client.Liveness;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Startup;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Threads;
using Coordinator.Server.Access;
using Coordinator.Server.Hosts;
using Coordinator.Server.Links;
using Coordinator.Server.Sessions;
using Coordinator.Silo.Links;
using Npgsql;

namespace Coordinator.Server.Instances;

/// <summary>
/// The host of an application instance that communicates with other instances only through the database.
/// </summary>
/// <remarks>
/// One instance, the primary instance (<see cref="PrimaryInstanceRow"/>), runs the Raft peers. The other instances
/// forward their clients' requests to it. Clients stay connected to their own instance when the primary changes.
/// </remarks>
internal sealed class DatabaseTransportHost : SiloHost
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long this instance waits before trying to become the primary instance again after it failed to run the Raft
    /// peers. Another instance can take over in the meantime.
    /// </summary>
    private static readonly TimeSpan RejectedPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan FaultPause = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The minimum time for which the Raft peers must run. If they stop sooner, the attempt counts as a failure.
    /// </summary>
    private static readonly TimeSpan MinRan = TimeSpan.FromSeconds(5);
    private const int MaxFailures = 3;

    /// <summary>
    /// The minimum interval between status updates to other instances when only the log positions have changed. Other
    /// status changes are sent immediately.
    /// </summary>
    private static readonly TimeSpan NumbersInterval = TimeSpan.FromSeconds(5);

    private readonly string _name = $"{Environment.MachineName}/{Guid.NewGuid().ToString()[..4]}";
    private readonly InstanceDatabase _database;
    private readonly ServerOptions _options;
    private readonly ILoggerFactory _loggers;
    private readonly Func<CancellationToken, Task<bool>> _isClusterLost;
    private readonly Action<InstanceFailure> _report;
    private readonly PrimaryHeartbeatMonitor _heartbeats;
    private readonly SharedSiloLinkContext _context;
    private readonly RemoteSiloStatusCache[] _others;
    private readonly DatabaseTransportGateway[] _gateways;
    private readonly ConcurrentDictionary<string, RemoteInstance> _remoteInstances = new(StringComparer.Ordinal);
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource<Guid> _bootstrapped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly RecentlyFailedInstances _replaced = new(TimeProvider.System);
    private readonly AbandonedSessionExpirer _abandoned;
    private readonly Task _stopped;
    private readonly Task _running;
    private volatile PrimaryInstancePeers? _primaryPeers;
    private volatile InstanceLink? _link;
    private volatile string _primary = "";
    private SiloFacts? _reported;
    private long _reportedAt;

    // These fields are used only by the main loop.
    private Guid? _formerAddress;
    private (long Since, TimeSpan For) _rejected;
    private int _failures;

    /// <summary>Starts the host.</summary>
    /// <param name="isClusterLost">Returns whether the database no longer contains the instance's cluster.</param>
    /// <param name="report">Receives the reason when this instance cannot run the peers.</param>
    /// <param name="loggers">The logger factory for the peers.</param>
    public DatabaseTransportHost(
        InstanceDatabase database, ServerOptions options, TimeSpan heartbeatTimeout, Func<CancellationToken, Task<bool>> isClusterLost,
        Action<InstanceFailure> report, ILoggerFactory loggers)
    {
        _heartbeats = new PrimaryHeartbeatMonitor(heartbeatTimeout, () => _primaryPeers is { IsSuspended: true });
        _database = database;
        _options = options;
        _isClusterLost = isClusterLost;
        _report = report;
        _loggers = loggers;
        _context = InstanceLink.Context(
            new LinkHandlers
            {
                Received = (_, _) => { },
                FactsReceived = FactsReceived,
                Answer = async call => call.Reply(await RespondAsync(call.Request, call.Abandoned)),
            },
            loggers.CreateLogger("Coordinator.InApplication.InstanceLink"));
        ClusterTransport transport = new()
        {
            Send = (_, _) => { },
            IsUp = instance => instance == _primary,
            AskAsync = (_, request, abandoned) => _link is { } link ? link.RequestAsync(request, abandoned) : RespondAsync(request, abandoned),
            Tell = _ => { },
            ClusterKnown = _ => { },
        };
        _others = [.. Enumerable.Range(0, options.Groups).Select(group => new RemoteSiloStatusCache("", [], group, transport))];
        _gateways = [.. _others.Select((others, group) => new DatabaseTransportGateway(
            group, LeaderTimeout, others, () => _primaryPeers?.Groups.Gateways[group],
            () => _replaced.Except(RemoteInstanceFacts.Select(facts => facts.Silo).Append(_name))))];
        _gateways[0].SecretKeys = () => _primaryPeers is null
            ? _others[0].SecretKeys()
            : [.. RemoteInstanceFacts.Where(facts => facts.SecretKey != 0).Select(facts => new SiloEncryptionKeyId(facts.Silo, facts.SecretKey))];
        _abandoned = new AbandonedSessionExpirer(_gateways, _bootstrapped.Task, loggers);
        _stopped = Task.Delay(Timeout.Infinite, _stopping.Token);
        _running = SingleThreadContext.RunAsync("Coordinator instance", RunAsync);
    }

    /// <summary>Completes with the cluster id when it is known.</summary>
    public Task<Guid> Bootstrapped => _bootstrapped.Task;

    public override bool IsReady => _bootstrapped.Task.IsCompletedSuccessfully && _gateways.All(gateway => gateway.IsReady);

    /// <summary>
    /// Faults when the host fails, and completes when the instances switch back to direct connections.
    /// </summary>
    public override Task Failed => _failed.Task;

    public override DatabaseHealth? DatabaseHealth => _primaryPeers?.Groups.Database;

    protected override IReadOnlyList<GroupGateway> Gateways => _gateways;

    protected override Welcome? Welcome => _bootstrapped.Task.IsCompletedSuccessfully
        ? new Welcome { ClusterId = _bootstrapped.Task.Result.ToString(), SiloId = _name } : null;

    private uint SecretKeyId => SecretKey.IdOfFirst(_options.Interfaces.Secrets.EncryptionKeys);

    private uint AnnouncedKeyId => RemoteInstanceFacts.Select(facts => facts.SecretKey).Prepend(SecretKeyId).FirstOrDefault(key => key != 0);

    private IEnumerable<SiloFacts> RemoteInstanceFacts => _remoteInstances.Values.Select(asker => asker.Facts).OfType<SiloFacts>();

    public override async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _abandoned.DisposeAsync();
        await _running;
        _bootstrapped.TrySetCanceled();
        await Task.WhenAll(_gateways.Select(gateway => gateway.DisposeAsync().AsTask()));
        _stopping.Dispose();
    }

    /// <summary>Waits until one of the tasks completes or this instance stops.</summary>
    /// <exception cref="Exception">A database connection broke.</exception>
    private async Task WaitAsync(MessageTableTransport table, params Task[] tasks)
    {
        await SingleThreadTaskCombinators.WhenAny([table.Ended, _stopped, .. tasks]);
        if (table.Ended.IsCompleted)
            await table.Ended;
    }

    private async Task RunAsync()
    {
        try
        {
            while (!_stopping.IsCancellationRequested)
            {
                try
                {
                    await using MessageTableTransport table = await MessageTableTransport.OpenAsync(_database, Accept, _heartbeats, _stopping.Token);
                    using LivenessFile? alive = LivenessFolder.Shared?.TryCreate(PrimaryInstanceRow.LivenessFileOf(table.Address));
                    await TakePartAsync(table);
                    return;
                }
                catch (Exception e) when ((DatabaseConnectionPool.IsFault(e) && !IsEmptied(e)) || e is OperationCanceledException or InvalidOperationException)
                {
                    _heartbeats.OnDisconnected();
                    // Wait and then reconnect. No request can be served without the database. Any Raft peers that run
                    // in this instance detect the outage independently.
                    await Task.Delay(Pause, SingleThreadTimeProvider.Instance, _stopping.Token).WhenEnded();
                }
            }
        }
        catch (Exception e)
        {
            _failed.TrySetException(e);
        }
        finally
        {
            await StopPrimaryPeersAsync();
            _failed.TrySetResult();
        }
    }

    /// <summary>
    /// Returns whether the database was emptied or dropped. <see cref="MissingClusterPolicy"/> handles that case.
    /// </summary>
    private static bool IsEmptied(Exception e) =>
        e is EmptiedSchemaException or PostgresException { SqlState: PostgresErrorCodes.UndefinedTable } || InstanceDatabase.IsMissing(e);

    /// <summary>
    /// Acts as the primary instance, or forwards requests to the primary, until this instance stops or the instances
    /// switch back to direct connections.
    /// </summary>
    private async Task TakePartAsync(MessageTableTransport table)
    {
        while (!_stopping.IsCancellationRequested)
        {
            Task changed = table.Changed;
            if (table.PrimaryInstanceRow is not { } primary)
                return;
            bool isOwn = primary.Address == table.Address;
            bool isFree = primary.Address is null || primary.HasFailed || primary.Address == _formerAddress;
            bool mayKeep = Stopwatch.GetElapsedTime(_rejected.Since) > _rejected.For;
            if (isOwn && mayKeep)
                await KeepAsync(table);
            else if (!isOwn && !isFree && primary.Lives)
                await FollowAsync(table, primary);
            else if (!isOwn && isFree && mayKeep)
                await TryTakeOverAsync(table, primary);
            await WaitAsync(table, changed, Task.Delay(Pause, SingleThreadTimeProvider.Instance));
        }
        // Stop the Raft peers before giving up the primary role. Pending requests then get an error response, and the
        // senders can retry on the next primary instance.
        await StopPeersAsync();
        if (_formerAddress == table.Address)
            await table.LeaveAsync(CancellationToken.None);
        await StopPrimaryPeersAsync();
    }

    private async Task TryTakeOverAsync(MessageTableTransport table, PrimaryInstanceRow primary)
    {
        if (!await table.TakeAsync(primary, SiloNameTimeoutCodec.Append(_name, _heartbeats.Timeout), _stopping.Token))
            return;
        _formerAddress = table.Address;
        if (primary.HasFailed)
            _replaced.Record(primary.Name);
    }

    /// <summary>Runs the peers while this instance is the primary.</summary>
    private async Task KeepAsync(MessageTableTransport table)
    {
        // Starting the peers would create the missing tables, and could bootstrap a new cluster (safety rule 1).
        if (_primaryPeers is null && await _isClusterLost(_stopping.Token))
            throw new StartupException(ExitCode.GroupNotStarted, "The database no longer contains the cluster.");
        long since = Stopwatch.GetTimestamp();
        Reach(_name);
        try
        {
            _primaryPeers ??= await PrimaryInstancePeers.StartAsync(GroupOptions(), PublishPeerFacts, _loggers, _stopping.Token);
        }
        catch (Exception e) when (!IsEmptied(e) && ToStartupException(e, _database.ConnectionString) is { } explained)
        {
            await RejectAsync(table, InstanceFailure.Of(explained), explained.ExitCode == ExitCode.GroupNotStarted ? RejectedPause : FaultPause);
            return;
        }
        PrimaryInstancePeers kept = _primaryPeers;
        while (!_stopping.IsCancellationRequested)
        {
            Task changed = table.Changed;
            if (table.PrimaryInstanceRow?.Address != table.Address)
                return;
            if (kept.Ended.IsCompleted)
            {
                await StopPeersAsync();
                _failures = Stopwatch.GetElapsedTime(since) < MinRan ? _failures + 1 : 0;
                if (_failures >= MaxFailures)
                    await RejectAsync(table, new InstanceFailure(await kept.Ended, InstanceFailureKind.ClusterRejected), RejectedPause);
                return;
            }
            await WaitAsync(table, changed, kept.Ended);
        }
    }

    /// <summary>Gives up the primary role, so that another instance can take it.</summary>
    private async Task RejectAsync(MessageTableTransport table, InstanceFailure failure, TimeSpan pause)
    {
        _report(failure);
        _rejected = (Stopwatch.GetTimestamp(), pause);
        _formerAddress = null;
        _failures = 0;
        await table.LeaveAsync(_stopping.Token);
    }

    /// <summary>Forwards requests to the given primary for as long as it has that role.</summary>
    private async Task FollowAsync(MessageTableTransport table, PrimaryInstanceRow primary)
    {
        await StopPrimaryPeersAsync();
        InstanceLink link = new(table.Connect(primary.Address!.Value), primary.Name, begins: true, _context);
        // A key from the configuration is announced only after it has become active.
        Task? keyActivated = _options.Interfaces.Secrets.Pending?.Activated;
        link.Report(DescribeSelf());
        // Record the new primary instance before starting the link. The primary sends a status update immediately, and
        // this instance accepts status updates only from the recorded primary.
        _link = link;
        Reach(primary.Name);
        Task running = link.RunAsync();
        while (!running.IsCompleted && !_stopping.IsCancellationRequested)
        {
            Task changed = table.Changed, exited = ProcessExitWatcher.NextAsync();
            if (table.PrimaryInstanceRow is not { Lives: true, HasFailed: false } now || now.Address != primary.Address || now.HasExited())
                break;
            await SingleThreadTaskCombinators.WhenAny(running, changed, exited, _stopped, keyActivated ?? running);
            if (keyActivated is { IsCompleted: true })
            {
                keyActivated = null;
                link.Report(DescribeSelf());
            }
        }
        // If the database stalled, the primary could not respond. A takeover would only prolong the outage.
        if (running.IsCompleted && !link.WasClosed && !table.Ended.IsCompleted && !table.HasStalled)
            _heartbeats.OnLinkTimedOut(primary);
        _link = null;
        Reach("");
        if (_stopping.IsCancellationRequested)
            link.Close();
        else
            link.Abort();
        await running;
        // Let the policy judge the reason before the link is opened again.
        if (!link.WasClosed && !_stopping.IsCancellationRequested && table.PrimaryInstanceRow is { HasFailed: false } last && last.Address == primary.Address)
        {
            Task read = table.Changed;
            await table.ReadSoonAsync(_stopping.Token);
            await WaitAsync(table, read);
        }
    }

    private SiloFacts DescribeSelf() => new() { Silo = _name, SupportedLevel = _options.Replica.SupportedLevel, SecretKey = SecretKeyId };

    private async Task StopPrimaryPeersAsync()
    {
        await StopPeersAsync();
        RemoteInstance[] askers = [.. _remoteInstances.Values];
        foreach (RemoteInstance asker in askers)
            asker.Link.Close();
        await Task.WhenAll(askers.Select(asker => asker.Running));
    }

    private async Task StopPeersAsync()
    {
        if (_primaryPeers is not { } kept)
            return;
        await kept.DisposeAsync();
        _primaryPeers = null;
        Reach("");
    }

    /// <summary>Routes this instance's requests to the given primary instance.</summary>
    /// <param name="primary">
    /// The primary's name, or an empty string to make requests wait until there is a primary.
    /// </param>
    private void Reach(string primary)
    {
        string before = _primary;
        _primary = primary;
        foreach ((RemoteSiloStatusCache others, DatabaseTransportGateway gateway) in _others.Zip(_gateways))
        {
            if (before != primary)
                others.Forget(before);
            others.List(primary.Length > 0 ? [new ClusterMember(primary, "")] : []);
            gateway.LeadershipChanged();
        }
    }

    /// <summary>Accepts a link from another instance that forwards requests to this instance.</summary>
    private void Accept(MessageTableSocket socket)
    {
        string id = socket.Conversation.ToString();
        InstanceLink link = new(socket, id, begins: false, _context);
        RemoteInstance asker = new(link);
        lock (_remoteInstances)
        {
            _remoteInstances[id] = asker;
            if (_reported is { } facts && _primaryPeers is not null)
                link.Report(facts);
        }
        asker.Running = SingleThreadTaskCombinators.Run(async () =>
        {
            await link.RunAsync();
            _remoteInstances.TryRemove(id, out _);
            RelaySecretKey();
        });
    }

    /// <summary>
    /// Announces the key of another instance if the primary has none. The other instances have no links to each other,
    /// and one without a key would store secret values as plaintext.
    /// </summary>
    private void RelaySecretKey()
    {
        lock (_remoteInstances)
        {
            if (SecretKeyId != 0 || _primaryPeers is null || _reported is not { } reported || reported.SecretKey == AnnouncedKeyId)
                return;
            Broadcast(reported);
        }
    }

    private void Broadcast(SiloFacts facts)
    {
        SiloFacts announced = facts.Clone();
        announced.SecretKey = AnnouncedKeyId;
        (_reported, _reportedAt) = (announced, Stopwatch.GetTimestamp());
        foreach (RemoteInstance asker in _remoteInstances.Values)
            asker.Link.Report(announced);
    }

    private void PublishPeerFacts(SiloFacts facts)
    {
        FactsReceived(_name, facts);
        lock (_remoteInstances)
        {
            if (_reported is { } reported && WithoutLogPositions(reported).Equals(WithoutLogPositions(facts))
                && Stopwatch.GetElapsedTime(_reportedAt) < NumbersInterval)
            {
                return;
            }
            Broadcast(facts);
        }
    }

    /// <summary>
    /// Returns a copy of the silo status without the log positions, which is used to detect changes other than log
    /// progress.
    /// </summary>
    private static SiloFacts WithoutLogPositions(SiloFacts facts)
    {
        SiloFacts essence = facts.Clone();
        essence.SecretKey = 0;
        foreach (GroupFact fact in essence.Groups)
            fact.AppliedIndex = fact.LastIndex = fact.CommitIndex = fact.SnapshotIndex = fact.StoredCommitIndex = 0;
        return essence;
    }

    private void FactsReceived(string instance, SiloFacts facts)
    {
        if (_remoteInstances.TryGetValue(instance, out RemoteInstance? asker))
        {
            asker.Facts = facts;
            RelaySecretKey();
            return;
        }
        if (instance != _primary)
            return;
        ILookup<int, GroupFact> reported = facts.Groups.ToLookup(fact => fact.Group);
        for (int group = 0; group < _others.Length; group++)
        {
            bool isNamed = !facts.Partial || reported.Contains(group) || facts.Emptied.Contains(group);
            _others[group].Update(instance, facts, isNamed ? [.. reported[group]] : null);
            _gateways[group].LeadershipChanged();
        }
        if (facts.ClusterId.Length == 16 && new Guid(facts.ClusterId.Span) is var id && !_bootstrapped.TrySetResult(id) && _bootstrapped.Task.Result != id)
            _failed.TrySetException(new StartupException(ExitCode.GroupNotStarted, $"The instances now belong to a different cluster, {id}."));
    }

    private Task<ForwardedAnswer> RespondAsync(ForwardedRequest request, CancellationToken abandoned) => _primaryPeers is { } kept
        ? kept.Groups.AnswerAsync(request, abandoned)
        : Task.FromResult(ForwardedAnswers.Failed(ErrorCode.NoQuorum, "This instance is not the primary instance. The request was not executed."));

    private SiloGroupOptions GroupOptions() => new()
    {
        Database = new() { ConnectionString = _database.ConnectionString, Login = _database.Login, AllowFsyncOff = _options.AllowFsyncOff },
        SiloId = _name,
        Groups = _options.Groups,
        Peers = _options.Peers,
        Replica = _options.Replica,
        Witness = _options.DurabilityMarker,
        SecretKey = SecretKeyId,
        OtherLevels = () => [.. RemoteInstanceFacts.Select(facts => new SiloFeatureLevel(facts.Silo, facts.SupportedLevel))],
    };

    private sealed class RemoteInstance(InstanceLink link)
    {
        public InstanceLink Link { get; } = link;

        public Task Running { get; set; } = Task.CompletedTask;

        /// <summary>The other instance's report about itself, or null if it has sent none yet.</summary>
        public SiloFacts? Facts { get; set; }
    }
}
