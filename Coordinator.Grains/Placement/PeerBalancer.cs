using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// Moves peers from a silo that has more than others, as after another silo has come back. Invariant: of each group one
/// peer at a time, only while all of its peers run, and its leader last. And moves a peer that waits here, for its database or
/// for a tombstone to expire, to a silo that can run it.
/// </summary>
internal sealed class PeerBalancer(OrleansGroups silo, PeerDirectory whereabouts, ILogger log)
{
    /// <summary>How many groups have a peer moved at the same time.</summary>
    private const int MovesMax = 16;

    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<PeerKey, long> _strandedSince = [];
    private long _unevenSince;

    public async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(LookInterval, silo.Time);
        while (await timer.WaitForNextTickAsync(stopping))
        {
            try
            {
                await LookForStrandedAsync();
                await LookAsync(stopping);
            }
            catch (Exception e) when (!stopping.IsCancellationRequested)
            {
                // The grain directory cannot be read now. An imbalance will still be there later.
                OrleansLog.BalancingWaits(log, e.Message);
            }
        }
    }

    private async Task LookAsync(CancellationToken stopping)
    {
        // A silo that lacks a database gets what it can run when a peer is placed, and nothing beyond that.
        ZonedSilo<SiloAddress>[] hosts = [.. whereabouts.PeerSilos().Where(host => silo.CanRunNoLess(host.Silo))];
        IReadOnlyList<PeerMove<SiloAddress>> moves = PeerPlacementPolicy.Moves(
            silo.Address, hosts, ActivePeers(),
            peer => silo.Groups[peer.Group].Gateway.Leader()?.Peer == peer.Peer, MovesMax);
        if (moves.Count == 0)
        {
            _unevenSince = 0;
            return;
        }
        // Each move costs the group a peer for a moment, and a silo that has just joined may leave again.
        if (_unevenSince == 0)
            _unevenSince = silo.Time.GetTimestamp();
        if (silo.Time.GetElapsedTime(_unevenSince) >= silo.Options.BalanceDelay)
            await Task.WhenAll(moves.Select(move => MoveAsync(move, stopping)));
    }

    /// <summary>Of groups all of whose peers are active.</summary>
    private Dictionary<PeerKey, SiloAddress> ActivePeers() => silo.RemotePeers.ActivePeers()
        .GroupBy(one => one.Key.Group).Where(group => group.Count() == silo.Locations.PeersOf(group.Key).Count)
        .SelectMany(group => group).ToDictionary();

    /// <summary>Peers that only other silos can run now: here they would wait for long, if not for ever.</summary>
    private async Task LookForStrandedAsync()
    {
        PeerKey[] stranded = [.. silo.Groups.SelectMany(group => group.HostedPeers).Where(IsStranded).Select(hosted => hosted.Key)];
        foreach (PeerKey key in _strandedSince.Keys.Except(stranded).ToArray())
            _strandedSince.Remove(key);
        foreach (PeerKey key in stranded)
        {
            if (!_strandedSince.TryAdd(key, silo.Time.GetTimestamp())
                && silo.Time.GetElapsedTime(_strandedSince[key]) >= silo.Options.BalanceDelay
                && silo.Groups[key.Group].FindHosted(key.Peer) is { } hosted)
            {
                // Orleans will ask it where to: without an answer the peer would stop for nothing.
                _ = await whereabouts.ReadAsync(key.Group);
                if (!IsStranded(hosted))
                    continue;
                SiloAddress to = whereabouts.PeerSilos().First(host => silo.CanRun(host.Silo, key)).Silo;
                OrleansLog.PeerStranded(log, key.ToString(), to.ToString());
                await hosted.MoveAsync(to);
            }
        }
    }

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
        // What silos report may be out of date: the grain directory decides.
        IReadOnlyDictionary<PeerId, SiloAddress> placed = await whereabouts.ReadAsync(group.Group);
        if (placed.Count == silo.Locations.PeersOf(group.Group).Count
            && placed.Values.Count(move.To.Equals) < placed.Values.Count(silo.Address.Equals))
        {
            await group.MoveAwayAsync(move.Peer.Peer, move.To, stopping);
        }
    }
}
