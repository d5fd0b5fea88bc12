using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Replica.Storage;
using Google.Protobuf;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// Founding where there are several databases. Invariant: to found a cluster all of them must be reached; to join one, it
/// is enough to reach one that knows it, and the others follow as soon as they are reached.
/// </summary>
internal sealed partial class OrleansFounding
{
    /// <summary>How long the other databases are waited for, once one has said which cluster it is.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);

    private readonly Dictionary<string, Task<StoredSilo>> _claiming = new(StringComparer.Ordinal);

    /// <summary>Settles the databases that could not be reached when the cluster was found.</summary>
    public Task FollowAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_late.Select(claim => FollowAsync(claim, cancellationToken)));

    /// <summary>
    /// What is to be stored in a database together with its first peer; null: it already belongs to the cluster.
    /// </summary>
    public async Task<JoiningCluster?> JoiningAsync(string location, PeerDatabase database, CancellationToken cancellationToken)
    {
        if (locations.IsShared)
            return null;
        StoredSilo stored = await ClaimAsync(location, database, cancellationToken);
        return stored.Bootstrap is not null ? null : new JoiningCluster(
            new Guid(_bootstrap!.ClusterId.Span), options.Groups, stored with { Bootstrap = _bootstrap.ToByteArray() });
    }

    /// <returns>As <see cref="SettleSharedAsync"/>.</returns>
    private async Task<Guid?> SettleApartAsync(CancellationToken cancellationToken)
    {
        // An earlier attempt that still waits for its database goes on.
        foreach (string location in locations.Databases)
        {
            if (_claiming.GetValueOrDefault(location) is not { IsCompleted: false })
                _claiming[location] = ClaimAsync(location, cancellationToken);
        }
        Claim[] claims = [.. locations.Databases.Select(location => new Claim(location, _claiming[location]))];
        List<StoredSilo> stored = await GatherAsync(claims, time, log, cancellationToken);
        StoredSilo[] knowing = [.. stored.Where(one => one.Bootstrap is not null)];
        ClusterBootstrap? bootstrap = knowing.Length > 0
            ? ClusterBootstrap.Parser.ParseFrom(knowing[0].Bootstrap)
            : await FoundAsync(stored, cancellationToken);
        if (bootstrap is null)
            return null;
        if (GroupBootstrap.GroupsOf(bootstrap) is var groups && groups != options.Groups)
            throw GroupStartException.OtherGroups(groups, options.Groups, isStoredHere: true);
        if (!await AgreesAsync(bootstrap, stored, cancellationToken))
            return null;
        _bootstrap = bootstrap;
        foreach (StoredSilo location in stored)
        {
            try
            {
                await SettleAsync(location, cancellationToken);
            }
            catch (Exception e) when (e is not AlreadyBootstrappedException && DatabaseConnections.IsFault(e))
            {
                // A damaged or failing database is retried like an unreachable one. The other databases may be a quorum.
                OrleansLog.DatabaseWaits(log, location.SiloId, e.Message);
            }
        }
        _late = [.. claims.Where(claim => !IsSettled(claim.Place))];
        foreach (Claim late in _late)
            LearnFounded(late.Place);
        return new Guid(bootstrap.ClusterId.Span);
    }

    /// <summary>Returns all databases; or, if one of them knows the cluster, those that are reached in time.</summary>
    /// <exception cref="Exception">One could not be read, and no other knows the cluster: all have to be asked again.</exception>
    internal static async Task<List<StoredSilo>> GatherAsync(
        Claim[] claims, TimeProvider time, ILogger log, CancellationToken cancellationToken)
    {
        Task all = Task.WhenAll(claims.Select(claim => claim.Stored));
        await Task.WhenAny(all, Task.Delay(Patience, time, cancellationToken));
        while (true)
        {
            Task<StoredSilo>[] ended = [.. claims.Select(claim => claim.Stored).Where(claim => claim.IsCompleted)];
            // A database that cannot be reached is tried again later; one that is refused is an error of configuration.
            foreach (Task<StoredSilo> failed in ended.Where(claim => claim.Exception?.InnerException is GroupStartException))
                await failed;
            List<StoredSilo> stored = [.. ended.Where(claim => claim.IsCompletedSuccessfully).Select(claim => claim.Result)];
            if (stored.Count == claims.Length || stored.Any(one => one.Bootstrap is not null))
                return stored;
            // One that has failed once may know the cluster, and answer now: the next attempt asks it again.
            foreach (Task<StoredSilo> failed in ended.Where(claim => !claim.IsCompletedSuccessfully))
                await failed;
            OrleansLog.FoundingWaits(log, "No database that is reached knows the cluster; if it is new, it is founded when all are.");
            await Task.WhenAny(claims.Select(claim => claim.Stored).Where(claim => !claim.IsCompleted));
        }
    }

    private async Task FollowAsync(Claim late, CancellationToken cancellationToken)
    {
        Task<StoredSilo> claimed = late.Stored;
        string? logged = null;
        while (true)
        {
            try
            {
                StoredSilo location = await claimed;
                if (await AgreesAsync(_bootstrap!, [location], cancellationToken))
                {
                    await SettleAsync(location, cancellationToken);
                    return;
                }
            }
            catch (GroupStartException refused)
            {
                OrleansLog.PlaceRefused(log, late.Place, refused.Message);
                return;
            }
            catch (Exception e) when (DatabaseConnections.IsFault(e) || e is AlreadyBootstrappedException)
            {
                if (e.Message != logged)
                    OrleansLog.DatabaseWaits(log, late.Place, logged = e.Message);
            }
            await Task.Delay(AskAgain, time, cancellationToken);
            claimed = ClaimAsync(late.Place, cancellationToken);
        }
    }

    private async Task<StoredSilo> ClaimAsync(string location, CancellationToken cancellationToken) =>
        await ClaimAsync(location, await databases.OpenAsync(location, cancellationToken), cancellationToken);

    private static async Task<StoredSilo> ClaimAsync(string location, PeerDatabase database, CancellationToken cancellationToken)
    {
        StoredSilo claimed = await database.ClaimForSiloAsync(location, cancellationToken)
            ?? throw new GroupStartException($"Database {location} holds the cluster of an embedded host, or of peers that share it.");
        return claimed.SiloId == location
            ? claimed
            : throw new GroupStartException($"Database {location} is that of {claimed.SiloId}: correct the names of the databases.");
    }

    /// <returns>Null: another silo may run one, or be about to found it.</returns>
    private async Task<ClusterBootstrap?> FoundAsync(List<StoredSilo> stored, CancellationToken cancellationToken)
    {
        if (stored.Count % 2 == 0)
        {
            throw new GroupStartException(
                $"A new cluster is founded with an odd number of databases, and {stored.Count} are configured: an even one survives "
                + "no more failures. Further ones can be added later.");
        }
        restore.SawNone();
        if (await EarlierStorage.ProblemOfFoundingAsync(witness, restores: options.Restore is not null, cancellationToken) is { } emptied)
            throw new GroupStartException(emptied);
        if (!await one.MayFoundAsync(cancellationToken))
            return null;
        DateTimeOffset[] times = await Task.WhenAll(stored.Select(async location =>
            await (await databases.OpenAsync(location.SiloId, cancellationToken)).ReadLatestTimeAsync(cancellationToken)));
        ClusterBootstrap bootstrap = _bootstrapper.Plan([.. stored.Select(location => (location.SiloId, location.StorageId))], times.Max());
        // This write decides: a silo that comes second is refused, and joins this cluster instead.
        await HandOnAsync(stored[0], bootstrap, cancellationToken);
        stored[0] = stored[0] with { Bootstrap = bootstrap.ToByteArray() };
        HostLog.ClusterFounded(log, new Guid(bootstrap.ClusterId.Span), options.Groups, options.Groups * stored.Count);
        _bootstrapper.LogRestored(bootstrap.Index);
        return bootstrap;
    }

    /// <summary>Whether this silo is part of the cluster, and able to give these databases their parts, where that is due.</summary>
    private async Task<bool> AgreesAsync(
        ClusterBootstrap bootstrap, IReadOnlyList<StoredSilo> stored, CancellationToken cancellationToken)
    {
        PeerDatabase[] with = await Task.WhenAll(stored.Where(one => one.Bootstrap is not null)
            .Select(one => databases.OpenAsync(one.SiloId, cancellationToken)));
        string[] lacking =
            [.. stored.Where(one => one.Bootstrap is null && GroupBootstrap.Lists(bootstrap, one)).Select(one => one.SiloId)];
        return await restore.AgreesAsync(bootstrap, with, lacking, cancellationToken);
    }

    /// <summary>Gives a database its part in the cluster if that is due, and reads which peers it has.</summary>
    private async Task SettleAsync(StoredSilo location, CancellationToken cancellationToken)
    {
        ClusterBootstrap bootstrap = _bootstrap!;
        if (location.Bootstrap is null)
            await HandOnAsync(location, bootstrap, cancellationToken);
        else if (!ClusterBootstrap.Parser.ParseFrom(location.Bootstrap).ClusterId.Equals(bootstrap.ClusterId))
            throw new GroupStartException("The configured databases belong to two different clusters.");
        PeerDatabase database = await databases.OpenAsync(location.SiloId, cancellationToken);
        foreach (StoredPeer peer in (await database.ReadClusterAsync(cancellationToken))?.Peers ?? [])
            locations.Learn(peer.Key, location.SiloId);
        _settled[location.SiloId] = location;
    }

    /// <summary>
    /// Only if the storage id is the one that the cluster was founded with: an emptied database has lost its peers for
    /// good.
    /// </summary>
    private async Task HandOnAsync(StoredSilo location, ClusterBootstrap bootstrap, CancellationToken cancellationToken)
    {
        // It was added to the list later.
        if (GroupBootstrap.FirstPeersOf(bootstrap, location.SiloId).Count == 0)
            return;
        if (!GroupBootstrap.Lists(bootstrap, location))
        {
            OrleansLog.PlaceIsLost(log, location.SiloId);
            return;
        }
        IReadOnlyList<NewPeer> own = GroupBootstrap.PartOf(bootstrap, location, options.Restore);
        PeerDatabase database = await databases.OpenAsync(location.SiloId, cancellationToken);
        await _bootstrapper.StorePartAsync(database, location, bootstrap, own, cancellationToken);
    }

    /// <summary>For a database that is not reached: assumes the peers that it was founded with.</summary>
    private void LearnFounded(string location)
    {
        foreach (PeerKey peer in GroupBootstrap.FirstPeersOf(_bootstrap!, location))
            locations.Learn(peer, location);
    }

    /// <param name="Stored">Completes when the database is reached, with what it says of itself.</param>
    internal sealed record Claim(string Place, Task<StoredSilo> Stored);
}
