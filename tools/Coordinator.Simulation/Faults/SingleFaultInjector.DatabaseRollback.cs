using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Faults;

/// <summary>The fault that rolls back a database while none of its peers is running.</summary>
/// <remarks>
/// The fault is injected only if the durability marker or another voter's storage has evidence of the later state. No
/// safety rule promises to detect a rollback without such evidence.
/// </remarks>
internal sealed partial class SingleFaultInjector
{
    public bool TryRollBackDatabase(SimulatedDatabase database)
    {
        List<SimulatedPeer> peers = world.Peers.FindAll(peer => peer.Database == database && !peer.IsRetired);
        if (peers.Count == 0 || !IsMinority(peers) || !peers.TrueForAll(IsVoter))
            return false;
        bool filesSee = peers.TrueForAll(FileSees);
        bool othersSee = peers.TrueForAll(OthersSee);
        if (!filesSee && !othersSee)
            return false;
        bool losesFile = othersSee && (Scenario.HidesRollback || ((!filesSee || random.Chance(0.5)) && random.Chance(0.5)));
        // If the durability marker has not recorded the lost writes, the restored database must start a new
        // PostgreSQL timeline. On the same timeline, the database would appear intact.
        bool newTimeline = !filesSee || random.Chance(0.5);
        foreach (SimulatedPeer peer in peers)
        {
            world.Trace.Add($"peer {peer.Id}: database is rolled back; {(losesFile ? "the marker is lost" : $"marker: {peer.File}")}");
            peer.CrashAll();
            peer.IsLost = peer.IsOld = true;
            if (losesFile)
                peer.File = null;
        }
        // If only other peers have evidence of the rollback, partition or restart those peers. The rolled-back peer
        // must then wait for them, instead of trusting responses from peers that have no such evidence.
        if (!filesSee || losesFile)
            peers.ForEach(peer => Hinder(peer, [.. world.Peers.Where(other => Sees(other, peer))]));
        database.Restore(newTimeline);
        return true;
    }

    private void Hinder(SimulatedPeer old, SimulatedPeer[] observers)
    {
        bool isCutOff = random.Chance(0.5) || Scenario.HidesRollback;
        bool isRestarted = random.Chance(0.5);
        long durationUs = Scenario.Options.ElectionTimeoutUs * random.Between(1, 8);
        foreach (SimulatedPeer marker in observers)
        {
            if (isRestarted)
                marker.CrashAll();
            if (!isCutOff)
                continue;
            world.Network.Cut(old.Place, marker.Place, durationUs);
            world.Network.Cut(marker.Place, old.Place, durationUs);
        }
    }

    private bool IsVoter(SimulatedPeer peer) => world.IsIntactMember(peer) && world.Invariants.Membership.ConfState.Voters.Contains(peer.Id);

    private static bool FileSees(SimulatedPeer peer) =>
        peer.Database.FindInBackup(peer.Key) is { } backup && peer.File is { } file && file.Mark.StorageId == backup.StorageId
        && (file.Mark.Epoch > backup.Epoch || file.Mark.WriteSeq > backup.WriteSeq);

    private bool OthersSee(SimulatedPeer peer) => world.Peers.Exists(other => Sees(other, peer));

    /// <summary>
    /// Returns whether another voter has evidence that would reveal a rollback of <paramref name="peer"/> to its
    /// backup. The evidence is a stored record of a write that the peer made after the backup. Because the record is
    /// stored, it survives a restart.
    /// </summary>
    private bool Sees(SimulatedPeer other, SimulatedPeer peer) =>
        peer.Database.FindInBackup(peer.Key) is { } backup && other.Database != peer.Database && IsVoter(other)
        && other.Database.Find(other.Key)!.ObservedPositions.Any(observed =>
            observed.Peer == peer.Id && observed.Mark.StorageId == backup.StorageId && observed.Mark.WriteSeq > backup.WriteSeq);
}
