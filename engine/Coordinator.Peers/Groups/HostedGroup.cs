using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// A group as a process runs it, the same in every host: the peers in this process, the gateway for clients, and the upkeep
/// of the membership. What differs between hosts is behind <see cref="IPeerHost"/>. Invariant: each change of what is known
/// here of the group is counted, and reported to <see cref="HostedGroups"/>.
/// </summary>
internal sealed class HostedGroup : IAsyncDisposable
{
    private static readonly TimeSpan LookAgain = TimeSpan.FromMilliseconds(20);

    private readonly HostedGroups _all;
    private readonly TimeProvider _time;
    private readonly PeerAdministrator _administrator;
    private readonly MembershipReconciler _reconciler;
    private readonly LeaderCount<int> _lateJobs;
    private readonly LeaderCount<LongWaits> _longWaits;
    private readonly Lock _attaching = new();
    private volatile IReadOnlyList<PeerLoop> _peers = [];
    private long _version;
    private volatile bool _hasTakenPart;

    /// <param name="others">Null: there are none, all peers are here.</param>
    public HostedGroup(int number, HostedGroups all, IPeerHost host, OtherSilos? others, TimeProvider time, ILogger log)
    {
        Number = number;
        Host = host;
        Others = others;
        _all = all;
        _time = time;
        _lateJobs = new LeaderCount<int>(status => status.Jobs > 0, replica => replica.CountLateJobs(), time);
        _longWaits = new LeaderCount<LongWaits>(status => status.Waiters > 0, replica => replica.FindLongWaits(), time);
        Gateway = new GroupGateway(number, host.LeaderTimeout, time, others)
        {
            SnapshotSlot = all.SnapshotSlot,
            Durability = host.GetDurability,
            Database = host.GetDatabaseHealth,
            SupportedLevels = host.GetSupportedLevels,
            SecretKeys = host.GetSecretKeys,
            HasTakenPart = HasTakenPart,
            LongWaits = LongWaits,
            DescribeAbsent = host.DescribeAbsent,
        };
        _administrator = new PeerAdministrator(this, time, log);
        _reconciler = new MembershipReconciler(this, time, log);
        Gateway.Attach(_administrator.ExecuteAsync);
    }

    public int Number { get; }

    public IPeerHost Host { get; }

    public GroupGateway Gateway { get; }

    /// <summary>Null: there are none, all peers are here.</summary>
    public OtherSilos? Others { get; }

    /// <summary>Those that run here, in the order of their ids: the same list as long as they are the same.</summary>
    public IReadOnlyList<PeerLoop> Peers => _peers;

    /// <summary>Counts changes of what is known here, except for changes within the peers.</summary>
    public long Version => Interlocked.Read(ref _version);

    /// <summary>Held while peers are added here or removed, or the membership is changed: one change at a time.</summary>
    public SemaphoreSlim Changing { get; } = new(1, 1);

    /// <summary>Ends what is under way. The peers are their host's to stop.</summary>
    public async ValueTask DisposeAsync()
    {
        await _reconciler.DisposeAsync();
        await _administrator.DisposeAsync();
        await Gateway.DisposeAsync();
    }

    public PeerKey KeyOf(PeerId peer) => new(Number, peer);

    /// <summary>Null: it does not run here.</summary>
    public PeerLoop? Find(PeerId peer) => Peers.FirstOrDefault(one => one.Peer == peer);

    /// <summary>
    /// The leader, if it is here, has a quorum, and has applied all that is committed. Before that it might not know a
    /// member that has just joined. Null: there is none now.
    /// </summary>
    public ReplicaStatus? SettledLeader() => GroupView.SettledOf(Peers.Select(peer => peer.Status));

    /// <summary>Waits for a leader that has just been elected, as any request does; null: in vain.</summary>
    public async Task<ReplicaStatus?> SettledLeaderAsync(CancellationToken cancellationToken)
    {
        long startedAt = _time.GetTimestamp();
        ReplicaStatus? leader;
        while ((leader = SettledLeader()) is null && _time.GetElapsedTime(startedAt) < Host.LeaderTimeout
            && (Host.IsAlone || Gateway.Leader() is not null))
        {
            await Gateway.WaitForChangeAsync(() => SettledLeader() is not null, LookAgain, cancellationToken);
        }
        return leader;
    }

    /// <summary>Null: the group is not led from here, or nobody has looked before.</summary>
    public int? LateJobs() => Gateway.Leader() is { } leader ? _lateJobs.Read(leader) : null;

    /// <inheritdoc cref="LateJobs"/>
    public LongWaits? LongWaits() => Gateway.Leader() is { } leader ? _longWaits.Read(leader) : null;

    /// <summary>
    /// The group is led from here, has applied all that is committed, and its membership is not changing.
    /// </summary>
    public bool IsSettledHere() => Gateway.Leader()?.Status is { IsReady: true } status && status.AppliedIndex >= status.CommitIndex
        && status.Membership.ConfState is { VotersOutgoing.Count: 0, Learners.Count: 0 };

    /// <summary>Once it is true it stays so: a silo whose peer fails later serves on through the others.</summary>
    private bool HasTakenPart() => _hasTakenPart || (_hasTakenPart = !Host.AwaitsPeers(View()));

    public GroupView View() => GroupView.Of(Number, Peers, Others);

    /// <summary>Of the other groups of the cluster.</summary>
    public IEnumerable<GroupView> ViewOthers() => _all.Groups.Where(other => other != this).Select(other => other.View());

    public LeaderTransfer TransferLeader(TimeSpan limit) => new(Gateway, View, Others, limit, _time);

    /// <summary>
    /// Transfers leadership if it is here. To be called while the other peers are still reachable (rule 26).
    /// </summary>
    public async Task TransferLeaderAsync(TimeSpan limit)
    {
        if (Gateway.Leader() is null)
            return;
        await RecordTimeAsync(limit);
        await TransferLeader(limit).ToAsync(PeerId.None, CancellationToken.None);
    }

    /// <summary>
    /// Commits the log time if the leader is here and anything could expire: after a restart of all peers only the log says
    /// how late it was (rule 10). Without a quorum leases merely last longer, so this gives up after
    /// <paramref name="limit"/>.
    /// </summary>
    public async Task RecordTimeAsync(TimeSpan limit)
    {
        var future = new CommandFuture(new Command { AdvanceTime = new AdvanceTime() });
        if (Gateway.Leader() is { Status.IsReady: true } leader && leader.TryPost(future))
            await Task.WhenAny(future.Answer, Task.Delay(limit, _time));
    }

    /// <summary>
    /// For a process that has all peers: if none knows a leader, the one with the longest log campaigns at once.
    /// </summary>
    public void BeginElection()
    {
        if (Peers.All(peer => peer.Status.Leader.IsNone))
        {
            Peers.MaxBy(peer => (peer.Status.Term, peer.Status.LastIndex, peer.Peer))
                ?.Post(replica => replica.Campaign());
        }
    }

    /// <summary>The set of peers that run here has changed.</summary>
    /// <param name="running">Returns them; called by one thread at a time.</param>
    public void Attach(Func<IEnumerable<PeerLoop>> running)
    {
        lock (_attaching)
        {
            _peers = [.. running().OrderBy(peer => peer.Peer)];
            Gateway.Attach(_peers);
        }
        Changed();
    }

    /// <summary>Something that is known here of the group has changed. Never blocks.</summary>
    public void Changed()
    {
        Interlocked.Increment(ref _version);
        PeerStatusChanged();
    }

    /// <summary>The status of a peer here may have changed.</summary>
    public void PeerStatusChanged() => _all.GroupChanged(Number);

    /// <summary>Takes the next step of a membership change, if there is any. Called by one thread at a time.</summary>
    /// <returns>Whether to call it again even if nothing changes.</returns>
    public bool Reconcile()
    {
        // Also where nobody asks whether the silo is ready.
        _ = HasTakenPart();
        return _reconciler.Poll();
    }
}
