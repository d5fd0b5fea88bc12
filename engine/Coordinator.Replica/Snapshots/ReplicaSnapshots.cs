using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>The snapshots that a replica takes of its state: to store them, to send them to followers, and for an operator.</summary>
internal sealed class ReplicaSnapshots
{
    private readonly ReplicaContext _replica;
    private readonly HeardPeers _peers;
    private readonly SnapshotTaker _taker = new();
    private readonly SentSnapshots _sent;

    public ReplicaSnapshots(ReplicaContext replica, HeardPeers peers)
    {
        _replica = replica;
        _peers = peers;
        _sent = new SentSnapshots(_taker);
    }

    /// <param name="membershipIndex">Of the last entry that changed the membership.</param>
    public Snapshot ToSend(long membershipIndex) => _sent.Next(_replica.State, _replica.Activation.Mirror.FirstIndex, membershipIndex);

    public void Sent(Message message) => _sent.Add(message.To, message.Snapshot!.Index, _replica.NowUs);

    /// <summary>This replica begins to lead.</summary>
    public void ForgetSent() => _sent.Clear();

    /// <summary>Once a tick. The snapshot or its answer can be lost, and nobody reports that: after a while it is sent again.</summary>
    public void ReportLost()
    {
        foreach (PeerId to in _sent.TakeOlderThan(_replica.Options.SnapshotTimeoutUs, _replica.NowUs))
            _replica.Raft.ReportSnapshot(to, SnapshotStatus.Failed);
        _sent.ForgetUnused();
    }

    /// <summary>Before the log is cut: followers that get a snapshot need what follows it.</summary>
    public void KeepWhatFollowersNeed() => _replica.Writes.NeededFrom = _replica.IsLeader
        ? _sent.NeededFrom(_replica.Raft.GetStatus(), _replica.Options.TailEntries, HasAnsweredLately)
        : long.MaxValue;

    /// <summary>Begins to store the leader's, or an own one that is due.</summary>
    public void BeginStoring()
    {
        SnapshotPlanner planner = _replica.Activation.Snapshots;
        if (_replica.Writes.Installing is { } install)
        {
            if (!_replica.Writes.IsInstallPrepared)
                _replica.Effects.WriteSnapshot = planner.TryBeginInstall(install);
            return;
        }
        // Not while the state is ahead of Raft: the log would be compacted beyond what Raft has yet to hand out.
        if (planner.IsDue && _replica.State.AppliedIndex <= _replica.Raft.AppliedIndex)
            planner.Taken(_taker.Freeze(_replica.State));
        _replica.Effects.WriteSnapshot = planner.TryBeginOwn(_replica.Activation.Mirror);
    }

    public SavedState Save() => SavedState.Of(_replica.State, _taker.Take(_replica.State));

    private bool HasAnsweredLately(PeerId peer) =>
        _peers.HeardUs(peer) is { } heardUs && _replica.NowUs - heardUs < _replica.Options.SnapshotTimeoutUs;
}
