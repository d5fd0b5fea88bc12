using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Replica.Storage;
using Google.Protobuf;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// How the databases get the first peers of all groups (rule 1). Every silo may do it, several at once. Invariants: in a
/// database that all peers share, one transaction founds the groups. Otherwise the first database in the order of names
/// decides, by a row that is written once, only when all databases are reached and none knows of a cluster, and only for
/// the storage ids that were read then. A database that has been emptied since has another id, and gets nothing.
/// </summary>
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

    /// <summary>The id of the databases' cluster, which is told to the other silos before it is compared with theirs; null: none is known.</summary>
    public ByteString? Found => _found;

    /// <summary>Whether the database belongs to the cluster, or may come to, and its peers are known here.</summary>
    public bool IsSettled(string location) => locations.IsShared ? _isFounded : _settled.ContainsKey(location);

    /// <summary>Waits until the cluster is known.</summary>
    /// <exception cref="GroupStartException">
    /// What is stored is not this cluster, has another number of groups, or was made of something else than is to be restored.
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
                    // First told, then compared: of two that do so at once, one hears of the other's.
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
                // Another silo was first, or the write may have been committed all the same: read what is stored again.
                OrleansLog.FoundingWaits(log, e.Message);
            }
            await Task.Delay(AskAgain, time, cancellationToken);
        }
    }

    /// <summary>Looks in the databases for a peer that another silo has made.</summary>
    /// <returns>Whether all databases were asked.</returns>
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

    /// <returns>Null: it waits for another silo, as it says.</returns>
    private async Task<Guid?> SettleSharedAsync(CancellationToken cancellationToken)
    {
        PeerDatabase database = await databases.OpenAsync("shared by all", cancellationToken);
        if (await database.ReadSiloAsync(cancellationToken) is { } silo)
            throw new GroupStartException($"The database is that of silo or place {silo.SiloId}: it is not shared by all peers.");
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
            // Storage is trusted for this start only: old witnesses must not speak against a peer that runs here later.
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
