using System.Security.Cryptography;
using Coordinator.Grains;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Threads;
using Coordinator.Replica;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Peers;

/// <summary>Activates a peer by taking ownership of its rows in the database. All hosts use the same steps.</summary>
internal static class PeerActivator
{
    private static readonly TimeSpan Retry = TimeSpan.FromMilliseconds(250);

    /// <summary>Activates a peer and loads its state.</summary>
    /// <param name="limit">How long to wait for an unavailable database.</param>
    /// <exception cref="GroupStartException">The peer cannot be activated. The message gives the reason.</exception>
    public static async Task<ActivatedPeer> ActivateAsync(
        PeerKey key, Guid storageId, PeerDatabase database, WitnessOptions options, string owner, TimeSpan limit,
        TimeProvider time, ILogger log, CancellationToken cancellationToken)
    {
        // Read the durability marker before activating the peer, so that the marker describes only earlier activations.
        IDurabilityMarker? marker = options.Of(key, storageId);
        StorageWitness? known = await ReadAsync(key, marker, log, cancellationToken);
        // A reset that interrupts a bootstrap can delete the new peer's marker, which is not data loss. The first
        // activation records an origin, so a rollback to any later state is still detected.
        bool isReset = options is { AcceptsReset: true, IsShared: true } && known is null or { Moment.Origin: 0 };
        if (options.Renews && !isReset && known is { Moment.Origin: 0, Verdict: null })
            known = await CheckForRestoreAsync(key, known, marker!, database, time, log, cancellationToken);
        var evidence = new StorageEvidence(options.Memory?.Advance(key, storageId, known) ?? known)
        {
            IsShared = options.IsShared,
        };
        bool renews = options.Renews;
        long startedAt = time.GetTimestamp();
        while (true)
        {
            ActivationResult result = await database.ActivateAsync(key, owner, cancellationToken);
            bool isTrusted = isReset || (result is ActivationResult.Activated { Peer: var found } && options.Memory!.Trust.Covers(found, options.Folder));
            evidence = evidence with { IsTrusted = isTrusted };
            // A single peer recovers from the copy. The verdict quarantines the peers of a larger group, and any peer
            // with its own database, whose group might have grown since the copy was made.
            if (!renews && result is ActivationResult.Activated { Peer: var loaded } && DataLossRecovery.IsUnverifiedCopy(loaded, evidence))
            {
                string verdict = options.IsShared ? DataLossRecovery.CopiedWithAdvice : DataLossRecovery.OwnDatabaseCopiedWithAdvice;
                (renews, evidence) = (options.IsShared, evidence with { File = evidence.File! with { Verdict = verdict } });
            }
            else if (!renews && !isTrusted && !options.IsShared && result is ActivationResult.Activated { Peer: var moved }
                && known is { Moment.Origin: not 0 } && known.Moment.Origin != moved.Moment.Origin && evidence.VerdictOn(moved) is null)
            {
                // The marker file shows that the database was only moved. Record that now, because after a restart
                // during the comparison with the other peers, the file no longer knows the last activation.
                await marker!.WriteAsync(known with { Moment = known.Moment with { Origin = moved.Moment.Origin } }, cancellationToken);
            }
            switch (result)
            {
                // Recovery from data loss gave the peer a new storage ID, but the response to that write was lost.
                // Start again with the new ID.
                case ActivationResult.Activated { Peer.StorageId: var other } when renews && other != storageId:
                    return await ActivateAsync(key, other, database, options, owner, limit, time, log, cancellationToken);
                case ActivationResult.Activated activated
                    when renews && await RenewAsync(activated.Peer, evidence, database, options, time, log, cancellationToken):
                    break;
                case ActivationResult.Activated activated:
                    // Delete the old durability marker of trusted storage, because it could contradict this activation.
                    if (isTrusted)
                    {
                        await ForgetAsync(key, storageId, options, log, cancellationToken);
                        // Create a new durability marker object. The old object has cached the deleted values and would
                        // skip writing them again.
                        marker = options.Of(key, storageId);
                    }
                    options.Memory!.Trust.End(activated.Peer);
                    return new ActivatedPeer(activated.Peer, evidence, marker)
                    {
                        Committed = write => options.Memory?.Remember(key, new StorageMark(storageId, write.Epoch, write.WriteSeq)),
                    };
                case ActivationResult.Unavailable unavailable when time.GetElapsedTime(startedAt) < limit:
                    PeerHostLogMessages.ReactivationWaits(log, key.ToString(), unavailable.Reason.Message);
                    await Task.Delay(Retry, SingleThreadTimeProvider.For(time), cancellationToken);
                    break;
                case ActivationResult.Corrupt corrupt:
                    // The peer runs only to report the corrupt row. It does not participate in the group and must be
                    // replaced.
                    return new ActivatedPeer(LoadedPeer.Damaged(key, storageId, corrupt.Row), evidence, marker);
                case ActivationResult.Missing:
                    throw new GroupStartException($"Peer {key} was not found in its database.");
                case var rejected:
                    throw new GroupStartException($"Peer {key} cannot be activated: {rejected}");
            }
        }
    }

    /// <summary>
    /// Checks whether the database was restored from a dump. This check is used if the durability marker does not
    /// record which transaction created the peer's row. Activating the peer erases the signs of a restore, so this
    /// method first records a detected restore in the marker.
    /// </summary>
    private static async Task<StorageWitness> CheckForRestoreAsync(
        PeerKey key, StorageWitness known, IDurabilityMarker marker, PeerDatabase database, TimeProvider time, ILogger log, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                if (!await database.IsUnusedRestoreAsync(key, cancellationToken))
                    return known;
                StorageWitness restored = known with { Verdict = DataLossRecovery.Copied };
                await marker.WriteAsync(restored, cancellationToken);
                return restored;
            }
            catch (Exception e) when (e is not CorruptRowException && DatabaseConnectionPool.IsFault(e))
            {
                PeerHostLogMessages.ReactivationWaits(log, key.ToString(), e.Message);
            }
            await Task.Delay(Retry, SingleThreadTimeProvider.For(time), cancellationToken);
        }
    }

    /// <summary>
    /// Recovers a single-peer group if its database may have lost data, by replacing the peer's storage with a new
    /// state.
    /// </summary>
    /// <returns>
    /// <see langword="true"/> if the peer must be activated again because the stored state has changed or may have
    /// changed.
    /// </returns>
    private static async Task<bool> RenewAsync(
        LoadedPeer loaded, StorageEvidence evidence, PeerDatabase database, WitnessOptions options, TimeProvider time, ILogger log,
        CancellationToken cancellationToken)
    {
        if (evidence.IsTrusted || DataLossRecovery.GetDataLossReason(loaded, evidence) is not { } why)
            return false;
        try
        {
            bool isUpgrade = DataLossRecovery.MayBeUpgrade(loaded, evidence) && await database.WasUpgradedAsync(cancellationToken);
            if (DataLossRecovery.Create(loaded, isUpgrade, await database.ReadLatestTimeAsync(cancellationToken)) is not var (renewed, holdBack))
                return false;
            await PrepareAsync(renewed.Key, renewed.StorageId, database, options, cancellationToken);
            if (!await database.RenewPeerAsync(loaded, renewed, cancellationToken))
                throw new GroupStartException($"Peer {loaded.Key} was taken over by another server.");
            PeerHostLogMessages.StorageRenewed(
                log, isUpgrade ? DataLossRecovery.Upgraded : options.Renews ? why : DataLossRecovery.Copied, holdBack, time.GetUtcNow());
            await ForgetAsync(loaded.Key, loaded.StorageId, options, log, cancellationToken);
        }
        catch (Exception e) when (DatabaseConnectionPool.IsFault(e))
        {
            PeerHostLogMessages.ReactivationWaits(log, loaded.Key.ToString(), e.Message);
            await Task.Delay(Retry, SingleThreadTimeProvider.For(time), cancellationToken);
        }
        return true;
    }

    /// <summary>
    /// Creates a peer's durability marker before the peer's rows are created. The peer can then verify its storage
    /// against the marker without waiting for silos that have not joined yet. An existing marker is not overwritten,
    /// because that marker describes rows that were created earlier.
    /// </summary>
    public static async Task PrepareAsync(
        PeerKey key, Guid storageId, PeerDatabase database, WitnessOptions options, CancellationToken cancellationToken)
    {
        if (options.Of(key, storageId) is { } marker)
            await marker.PrepareAsync(await database.ReadMomentAsync(cancellationToken), cancellationToken);
    }

    /// <summary>
    /// Creates the durability markers of all initial peers in a database, reading the database's identity only once.
    /// </summary>
    public static async Task PrepareAsync(
        IEnumerable<NewPeer> peers, PeerDatabase database, WitnessOptions options, CancellationToken cancellationToken)
    {
        if (!options.IsKept)
            return;
        DatabaseMoment moment = await database.ReadMomentAsync(cancellationToken);
        await Parallel.ForEachAsync(peers, SiloGroups.Bounded(cancellationToken), async (peer, cancelled) =>
            await options.Of(peer.Key, peer.StorageId)!.PrepareAsync(moment, cancelled));
    }

    /// <summary>
    /// Deletes the durability marker of a peer whose rows were deleted. A failure is only logged, because a leftover
    /// marker merely wastes space.
    /// </summary>
    public static async Task ForgetAsync(
        PeerKey key, Guid storageId, WitnessOptions options, ILogger log, CancellationToken cancellationToken)
    {
        options.Memory?.Forget(key, storageId);
        try
        {
            if (options.Of(key, storageId) is { } marker)
                await marker.DeleteAsync(cancellationToken);
        }
        catch (Exception problem) when (problem is IOException or UnauthorizedAccessException)
        {
            PeerHostLogMessages.WitnessKept(log, storageId, problem);
        }
    }

    /// <summary>
    /// Reads the durability marker. An unreadable marker is treated as missing, and the peer then asks all other voters
    /// whether its database was rolled back.
    /// </summary>
    private static async Task<StorageWitness?> ReadAsync(
        PeerKey key, IDurabilityMarker? marker, ILogger log, CancellationToken cancellationToken)
    {
        if (marker is null)
            return null;
        try
        {
            return await marker.ReadAsync(cancellationToken);
        }
        catch (Exception problem) when (problem is CorruptRowException or IOException or UnauthorizedAccessException)
        {
            PeerHostLogMessages.WitnessNotRead(log, key.ToString(), problem);
            return null;
        }
    }

    /// <summary>
    /// Returns options with a new random seed, so that each run of a peer has its own election timeouts.
    /// </summary>
    /// <param name="isShared">
    /// Whether all peers share one database. If so, transferring leadership does not help when the database is slow.
    /// </param>
    public static ReplicaOptions Seeded(ReplicaOptions options, bool isShared) => options with
    {
        StorageBudgetElections = isShared ? 0 : options.StorageBudgetElections,
        Seed = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))),
    };
}
