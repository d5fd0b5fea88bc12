using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Faults;

internal sealed partial class SingleFaultInjector
{
    private bool TryStorage(FaultKind kind)
    {
        SimulatedDatabase database = random.Pick(world.Databases);
        switch (kind)
        {
            case FaultKind.DatabaseOutage when database.IsUp:
                database.Stop();
                Events.After(Duration(), database.Start);
                return true;
            case FaultKind.DatabaseSlow:
                Misbehave(database, new StorageFaultProfile { SlowChance = random.Fraction(), SlowMaxUs = random.Skewed(5_000, 4_000_000) });
                return true;
            case FaultKind.DatabaseUnsure:
                Misbehave(database, new StorageFaultProfile
                {
                    SlowChance = random.Fraction() * 0.3,
                    FailedChance = random.Fraction() * 0.2,
                    UnknownNotExecutedChance = random.Fraction() * 0.2,
                    UnknownExecutedChance = random.Fraction() * 0.2,
                    UnknownLateChance = random.Fraction() * 0.2,
                    ResponseLostChance = random.Fraction() * 0.3,
                });
                return true;
            case FaultKind.RowLocked:
                database.LockRow(random.Pick(world.Peers).Key, random.Skewed(1_000, 3_000_000));
                return true;
            case FaultKind.DatabaseRolledBack when MayLose(database) && database.HasBackup:
                Lose(database, isEmptied: false);
                database.Restore();
                return true;
            case FaultKind.DatabaseEmptied when MayLose(database):
                Lose(database, isEmptied: true);
                database.Empty();
                return true;
            case FaultKind.DatabaseStalled:
                (random.Chance(0.6) && LeadingPeer() is { } leader ? leader.Database : database).Stall(random.Skewed(100_000, 15_000_000));
                return true;
            case FaultKind.DatabaseBackInTime:
                return TryRollBackDatabase(database);
            case FaultKind.DatabaseFailedOver when world.Peers.TrueForAll(peer => !peer.IsLost || peer.IsRetired):
                database.FailOver();
                return true;
            case FaultKind.RowAltered:
                return TryAlter(random.Pick(world.Peers));
            case FaultKind.PageDamaged:
                return TryDamage(random.Pick(world.Peers));
            default:
                return false;
        }
    }

    /// <summary>
    /// Damages a peer's storage. The peer counts as lost, but keeps running until it next loads its storage.
    /// </summary>
    private bool TryDamage(SimulatedPeer peer)
    {
        if (!world.IsIntactMember(peer) || !IsMinority([peer]) || peer.Database.Find(peer.Key) is not { } row)
            return false;
        world.Trace.Add($"peer {peer.Id}: a storage page is damaged");
        row.IsDamaged = peer.IsLost = peer.IsDamaged = true;
        if (random.Chance(0.5))
            peer.CrashAll();
        return true;
    }

    private void Misbehave(SimulatedDatabase database, StorageFaultProfile faults) => Misbehave(database, faults, Duration());

    private void Misbehave(SimulatedDatabase database, StorageFaultProfile faults, long durationUs)
    {
        database.Faults = faults;
        Events.After(durationUs, () =>
        {
            if (database.Faults == faults)
                database.Faults = StorageFaultProfile.None;
        });
    }

    /// <summary>
    /// Returns whether a fault is allowed to make a database lose data. The loss must affect only a minority of the
    /// voters. Each affected peer must also have exactly one running activation that can detect the loss. Otherwise,
    /// the rollback could be undetectable, and no safety rule covers that case.
    /// </summary>
    private bool MayLose(SimulatedDatabase database)
    {
        List<SimulatedPeer> peers = world.Peers.FindAll(peer => peer.Database == database && !peer.IsRetired);
        return IsMinority(peers)
            && peers.TrueForAll(peer => peer is { IsLost: false, Processes: [{ Machine.Service: Replica.ServiceState.Running }] });
    }

    /// <summary>
    /// Returns whether <paramref name="peers"/> and the peers that have already lost their storage together form only a
    /// minority of the voters.
    /// </summary>
    private bool IsMinority(List<SimulatedPeer> peers)
    {
        if (!world.Operator.IsIdle || world.Invariants.Membership.ConfState.VotersOutgoing.Count > 0)
            return false;
        // Allow no further loss in two cases. First, a peer whose durability marker does not match its database needs
        // responses from all other voters to restart. Second, an earlier rollback must be detected before the next one.
        if (world.Peers.Exists(peer => (world.IsIntactMember(peer) && !peer.IsConfirmedByMarker) || peer is { IsOld: true, IsFound: false }))
            return false;
        IReadOnlyList<Raft.PeerId> voters = world.Invariants.Membership.ConfState.Voters;
        int lost = voters.Count(id => world.PeerOf(id) is { } voter && (voter.IsLost || peers.Contains(voter)));
        return lost * 2 < voters.Count;
    }

    private void Lose(SimulatedDatabase database, bool isEmptied)
    {
        foreach (SimulatedPeer peer in world.Peers)
        {
            if (peer.Database != database)
                continue;
            peer.IsLost = true;
            peer.IsEmptied = isEmptied;
        }
    }
}
