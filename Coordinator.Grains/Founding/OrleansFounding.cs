using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Storage;
using Google.Protobuf;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Creates the initial peers of all groups in the databases (rule 1). Any number of silos can run this concurrently.
/// </summary>
/// <remarks>
/// Invariants: in a shared database, one transaction bootstraps all groups. With separate databases, a write-once row
/// in the first database by name decides. That row is written only when all databases are reachable and none knows a
/// cluster, and it lists the storage IDs that were read at that time. A database that was emptied since then has a
/// different ID and gets no peers.
/// </remarks>
internal sealed partial class OrleansFounding(
    PeerDatabases databases, PeerStorageLocations locations, OrleansGroupOptions options, OrleansRestore restore, OneCluster one,
    WitnessOptions witness, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan AskAgain = TimeSpan.FromSeconds(1);

    private readonly Bootstrapper _bootstrapper = new(options.Groups, options.State, options.Restore, witness, log);
    private readonly ConcurrentDictionary<string, StoredSilo> _settled = new(StringComparer.Ordinal);
    private IReadOnlyList<Claim> _late = [];
    private volatile ClusterBootstrap? _bootstrap;
    private volatile ByteString? _found;
    private volatile bool _isFounded;

    /// <summary>
    /// The ID of the cluster in the databases, or <see langword="null"/> if it is not known. It is published to the
    /// other silos before it is compared with theirs.
    /// </summary>
    public ByteString? Found => _found;

    /// <summary>
    /// Returns whether the database belongs to the cluster or can join it, and this silo has read its peers.
    /// </summary>
    public bool IsSettled(string location) => locations.IsShared ? _isFounded : _settled.ContainsKey(location);

    /// <summary>Waits until the cluster is known.</summary>
    /// <exception cref="GroupStartException">
    /// The stored cluster is the wrong one, has a different number of groups, or was not created from the snapshots to
    /// be restored.
    /// </exception>
    public async Task<Guid> SettleAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                Guid? settled = locations.IsShared
                    ? await SettleSharedAsync(cancellationToken)
                    : await SettleApartAsync(cancellationToken);
                if (settled is { } clusterId)
                {
                    // Publish before comparing, so that at least one of two concurrent silos sees the other's cluster.
                    _found = ByteString.CopyFrom(clusterId.ToByteArray());
                    await one.CheckAsync(clusterId, cancellationToken);
                    _isFounded = true;
                    return clusterId;
                }
            }
            catch (GroupStartException)
            {
                _found = null;
                throw;
            }
            catch (Exception e) when (databases.IsWaitedFor(e) || e is AlreadyBootstrappedException)
            {
                // Another silo won the race, or the write may have committed despite the error. Reload the stored
                // state.
                OrleansLog.FoundingWaits(log, e.Message);
            }
            await Task.Delay(AskAgain, time, cancellationToken);
        }
    }

    /// <summary>Searches the databases for a peer that another silo has created.</summary>
    /// <returns><see langword="true"/> if all databases could be queried.</returns>
    public async Task<bool> LearnStoredAsync(PeerKey key, CancellationToken cancellationToken)
    {
        bool isEverywhere = true;
        foreach (string location in locations.IsShared ? [PeerStorageLocations.SharedLocation(key.Peer)] : locations.Databases)
        {
            try
            {
                if (IsSettled(location) && databases.Find(location) is { } database)
                {
                    if (await database.FindPeerAsync(key, cancellationToken) is not null)
                        locations.Learn(key, location);
                    continue;
                }
            }
            catch (Exception e) when (DatabaseConnections.IsFault(e))
            {
                OrleansLog.DatabaseWaits(log, location, e.Message);
            }
            isEverywhere = false;
        }
        return isEverywhere;
    }

    /// <summary>Makes one attempt to find or bootstrap the cluster in the shared database.</summary>
    /// <returns>The cluster ID, or <see langword="null"/> if this silo must wait for another silo.</returns>
    private async Task<Guid?> SettleSharedAsync(CancellationToken cancellationToken)
    {
        PeerDatabase database = await databases.OpenAsync("(shared)", cancellationToken);
        if (await database.ReadSiloAsync(cancellationToken) is { } silo)
            throw new GroupStartException($"The database cannot be shared by all peers, because it already belongs to the silo or named database {silo.SiloId}.");
        if (await database.ReadClusterAsync(cancellationToken) is { } stored)
        {
            if (stored.Groups != options.Groups)
                throw GroupStartException.OtherGroups(stored.Groups, options.Groups, isStoredHere: true);
            var cluster = new ClusterBootstrap
            {
                ClusterId = ByteString.CopyFrom(stored.ClusterId.ToByteArray()),
                Restore = await OrleansRestore.ReadAsync(database, cancellationToken),
            };
            if (!await restore.AgreesAsync(cluster, [database], lacking: [], cancellationToken))
                return null;
            if (KnownCluster.Problem(witness, stored.ClusterId, isRestored: cluster.Restore is not null) is { } exchanged)
                throw new GroupStartException(exchanged);
            KnownCluster.Remember(witness, stored.ClusterId);
            // Storage is trusted only for this start, so delete old durability markers that would later quarantine a
            // peer on this silo.
            foreach (StoredPeer peer in witness.TrustStorage ? stored.Peers : [])
                await PeerActivation.ForgetAsync(peer.Key, peer.StorageId, witness, log, cancellationToken);
            LearnShared(stored.Peers.Select(peer => peer.Key));
            return stored.ClusterId;
        }
        restore.SawNone();
        if (EarlierStorage.ProblemOfFounding(witness, restores: options.Restore is not null) is { } emptied)
            throw new GroupStartException(emptied);
        if (!await one.MayFoundAsync(cancellationToken))
            return null;
        (string, Guid)[] places =
            [.. Enumerable.Range(1, options.Peers).Select(number => (PeerStorageLocations.SharedLocation(new(number)), GroupBootstrap.RandomId()))];
        (Guid clusterId, IReadOnlyList<NewPeer> peers) = await _bootstrapper.CreateSharedAsync(
            database, group => GroupBootstrap.LocationsOf(places, group), prepareMarkers: witness.Renews, cancellationToken);
        LearnShared(peers.Select(peer => peer.Key));
        return clusterId;
    }

    private void LearnShared(IEnumerable<PeerKey> keys)
    {
        foreach (PeerKey key in keys)
            locations.Learn(key, PeerStorageLocations.SharedLocation(key.Peer));
    }
}
