using Coordinator.Grains.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// How the embedded host gets its peers: at the first start one transaction makes those of all groups in its one database
/// (rule 1).
/// </summary>
internal static class EmbeddedFounding
{
    /// <exception cref="GroupStartException">
    /// The database is a cluster's silo's, or has another number of groups, or has one where one is to be restored; or it is not
    /// the one that the peers here were stored in.
    /// </exception>
    public static async Task<StoredCluster> ReadOrBootstrapAsync(
        SiloGroupOptions options, PeerDatabase database, ILogger log, CancellationToken cancellationToken)
    {
        if (await database.ReadSiloAsync(cancellationToken) is { } silo)
        {
            throw new GroupStartException(
                $"The database is that of silo {silo.SiloId} of a cluster: start it with Coordinator:Host = Cluster.");
        }
        if (await database.ReadClusterAsync(cancellationToken) is { } stored)
        {
            if (options.Restore is not null)
            {
                throw new GroupStartException(
                    $"The database has cluster {stored.ClusterId} already: a snapshot is restored into an empty one. "
                    + "If that cluster is what an earlier start has restored, start without --restore.");
            }
            if (stored.Groups != options.Groups)
                throw GroupStartException.OtherGroups(stored.Groups, options.Groups, isStoredHere: true);
            // A peer that was renewed elsewhere has storage of which this machine has never heard.
            string? problem = options.Witness.Renews
                ? KnownCluster.Problem(options.Witness, stored.ClusterId, isRestored: await database.ReadRestoredAsync(cancellationToken) is not null)
                : EarlierStorage.ProblemOf(stored, options.Witness);
            if (problem is not null)
                throw new GroupStartException(problem);
            int peersOfFirst = stored.Peers.Count(peer => peer.Key.Group == 0);
            if (peersOfFirst != options.Peers)
                HostLog.PeersDiffer(log, 0, peersOfFirst, options.Peers);
            KnownCluster.Remember(options.Witness, stored.ClusterId);
            return stored;
        }
        if (EarlierStorage.ProblemOfFounding(options.Witness, restores: options.Restore is not null) is { } emptied)
            throw new GroupStartException(emptied);
        // The next start has to know the cluster as this silo's, also if this one ends before a peer has run.
        await new Bootstrapper(options.Groups, options.State, options.Restore, options.Witness, log).CreateSharedAsync(
            database, _ => GroupBootstrap.LocationsIn(options.SiloId, options.Peers), prepareMarkers: true, cancellationToken);
        return await database.ReadClusterAsync(cancellationToken)
            ?? throw new GroupStartException("The cluster that was just bootstrapped is not there.");
    }
}
