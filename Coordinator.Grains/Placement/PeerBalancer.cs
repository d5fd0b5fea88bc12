using Coordinator.Grains.Orleans;
using Coordinator.Peers;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>
/// Moves peers from this silo to the silos next to their databases, and otherwise to the silos that have the fewest
/// peers. Also moves a blocked peer to a silo that can run the peer. A peer is blocked if this silo cannot reach
/// the peer's database, or if the peer is in a backoff period (tombstone).
/// </summary>
internal sealed class PeerBalancer(OrleansGroups silo, PeerDirectory whereabouts, ILogger log)
{
    /// <summary>The maximum number of groups that move a peer concurrently.</summary>
    private const int MaxMoves = 16;

    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The time that a group's only peer has to reconnect. Only its running activation can confirm that a failover lost
    /// no write, so a move would cause a recovery from data loss.
    /// </summary>
    private static readonly TimeSpan ReconnectTimeout = TimeSpan.FromSeconds(10);

    private readonly Dictionary<PeerKey, long> _strandedSince = [];
    private long _unevenSince;

    public async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            await Polling.DelayAsync(LookInterval, silo.Time, stopping);
            try
            {
                silo.CheckUnreachedDatabases();
                await LookForStrandedAsync();
                await LookAsync(stopping);
            }
            catch (Exception e) when (!stopping.IsCancellationRequested)
            {
                // The grain directory is unavailable. Any imbalance is handled in a later pass.
                OrleansLog.BalancingWaits(log, e.Message);
            }
        }
    }

    private async Task LookAsync(CancellationToken stopping)
    {
        // Exclude silos that reach fewer databases than this silo or that run too old a version. Balancing never moves
        // peers to them.
        ZonedSilo<SiloAddress>[] hosts = [.. whereabouts.PeerSilos().Where(host => silo.IsAtLeastAsCapable(host.Silo))];
        SiloAddress[] available = [.. silo.RemotePeers.AvailableSilos().Append(silo.Address).Order()];
        Dictionary<PeerKey, SiloAddress> placed = ActivePeers();
        IReadOnlyList<PeerMove<SiloAddress>> moves = [.. PeerPlacementPolicy
            .MovesToDatabases(placed, peer => Array.FindAll(available, host => silo.IsNextToDatabase(host, peer) && silo.CanRun(host, peer)))
            .Where(move => silo.Groups[move.Peer.Group].AllRun)];
        if (moves.Count == 0)
        {
            moves = PeerPlacementPolicy.Moves(
                silo.Address, hosts, placed, peer => silo.Groups[peer.Group].Gateway.Leader()?.Peer == peer.Peer, MaxMoves,
                peer => silo.IsNextToDatabase(silo.Address, peer));
        }
        if (moves.Count == 0)
        {
            _unevenSince = 0;
            return;
        }
        // Move peers only after the imbalance has lasted for BalanceDelay. Each move makes a peer briefly unavailable,
        // and a silo that has just joined may leave again.
        if (_unevenSince == 0)
            _unevenSince = silo.Time.GetTimestamp();
        if (silo.Time.GetElapsedTime(_unevenSince) >= silo.Options.BalanceDelay)
            await Task.WhenAll(moves.Where(move => silo.IsHere(move.Peer)).Take(MaxMoves).Select(move => MoveAsync(move, stopping)));
    }

    /// <summary>
    /// Returns the silo on which each peer runs. Only groups whose peers are all active are included.
    /// </summary>
    private Dictionary<PeerKey, SiloAddress> ActivePeers() => silo.RemotePeers.ActivePeers()
        .GroupBy(one => one.Key.Group).Where(group => group.Count() == silo.Locations.PeersOf(group.Key).Count)
        .SelectMany(group => group).ToDictionary();

    /// <summary>
    /// Moves peers that cannot currently run on this silo to a silo that can run them. Otherwise, these peers could
    /// wait here indefinitely.
    /// </summary>
    private async Task LookForStrandedAsync()
    {
        PeerKey[] stranded = [.. silo.Groups.SelectMany(group => group.HostedPeers).Where(IsStranded).Select(hosted => hosted.Key)];
        foreach (PeerKey key in _strandedSince.Keys.Except(stranded).ToArray())
            _strandedSince.Remove(key);
        foreach (PeerKey key in stranded)
        {
            if (!_strandedSince.TryGetValue(key, out long since))
            {
                // Start the delay only when the grain directory responds. After an outage of all databases, the peer
                // then has time to resume here.
                _ = await whereabouts.ReadAsync(key.Group);
                _strandedSince[key] = silo.Time.GetTimestamp();
            }
            else if (silo.Groups[key.Group].FindHosted(key.Peer) is { } hosted && silo.Time.GetElapsedTime(since) >= DelayOf(hosted))
            {
                // Check that the grain directory responds, because placement needs it. Otherwise, the peer would stop
                // without being moved.
                _ = await whereabouts.ReadAsync(key.Group);
                if (!IsStranded(hosted))
                    continue;
                SiloAddress to = whereabouts.PeerSilos().First(host => silo.CanRun(host.Silo, key)).Silo;
                OrleansLog.PeerStranded(log, key.ToString(), to.ToString());
                await hosted.MoveAsync(to);
            }
        }
    }

    private TimeSpan DelayOf(HostedPeer hosted) => hosted.Runs && silo.Options.RenewsStorage ? ReconnectTimeout : silo.Options.BalanceDelay;

    private bool IsStranded(HostedPeer hosted)
    {
        PeerKey key = hosted.Key;
        bool waits = hosted.Runs
            ? !silo.Reaches(key)
            : !silo.CanRun(silo.Address, key) && !silo.Groups[key.Group].RunsElsewhere(key.Peer);
        return waits && whereabouts.PeerSilos().Any(host => silo.CanRun(host.Silo, key));
    }

    private async Task MoveAsync(PeerMove<SiloAddress> move, CancellationToken stopping)
    {
        OrleansGroup group = silo.Groups[move.Peer.Group];
        if (!group.AllRun || !silo.CanRun(move.To, move.Peer))
            return;
        // Silo reports can be stale, so confirm the imbalance with the grain directory.
        IReadOnlyDictionary<PeerId, SiloAddress> placed = await whereabouts.ReadAsync(group.Group);
        if (placed.Count == silo.Locations.PeersOf(group.Group).Count
            && (silo.IsNextToDatabase(move.To, move.Peer) || placed.Values.Count(move.To.Equals) < placed.Values.Count(silo.Address.Equals)))
        {
            await group.MoveAwayAsync(move.Peer.Peer, move.To, stopping);
        }
    }
}
