using Coordinator.Grains.Orleans;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>
/// Replaces an unresponsive primary instance before a short session TTL elapses. Orleans' probes take 3 to 4 s, and
/// shortening them would also evict every other instance that pauses briefly.
/// </summary>
/// <remarks>
/// Invariant: the decision is no proof and ends no session. A wrong decision only restarts the primary instance's silo,
/// whose peer the epoch fences (safety rules 2 to 6).
/// </remarks>
internal sealed class PrimaryMonitor(OrleansGroups silo, PeerDirectory directory, PeersHereClient others, SiloDeaths deaths, ILogger log)
{
    /// <summary>
    /// From this TTL on, Orleans' probes are fast enough. A failure leaves a session at least two thirds of its TTL.
    /// </summary>
    private static readonly TimeSpan LongTtl = TimeSpan.FromSeconds(8);

    /// <summary>A shorter TTL gets the interval of this one, because ordinary pauses would cause takeovers.</summary>
    private static readonly TimeSpan ShortestTtl = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Returns the interval between probes, or <see langword="null"/> if the TTL needs none. Detection takes between a
    /// quarter and a third of the TTL, which leaves another third for the takeover.
    /// </summary>
    public static TimeSpan? IntervalFor(TimeSpan sessionTtl) =>
        sessionTtl >= LongTtl ? null : (sessionTtl > ShortestTtl ? sessionTtl : ShortestTtl) / (3 * (MissedProbes.Limit + 1));

    public async Task RunAsync(CancellationToken stopping)
    {
        if (silo.Options.PrimaryProbeInterval is not { } interval)
            return;
        while (true)
        {
            await Task.Delay(interval, silo.Time, stopping);
            SiloAddress? primary = silo.RemotePeers.ActivePeers().Values.FirstOrDefault(host => !host.Equals(silo.Address));
            int missed = silo.PrimaryProbes.Advance(primary, ProbeAsync);
            if (primary is null)
                continue;
            // A primary instance whose thread pool is starved still renews sessions, and gets time to prove that.
            silo.BusySilos?.OnPolled(primary, isInTime: missed == 0);
            if (missed >= MissedProbes.Limit && silo.BusySilos?.IsAlive(primary) != true)
                await DeclareDeadAsync(primary, interval, stopping);
        }
    }

    private async Task<bool> ProbeAsync(SiloAddress primary)
    {
        try
        {
            await others.AskAsync(primary, silo.RemotePeers.VersionOf(primary));
            return true;
        }
        catch (Exception e)
        {
            OrleansLog.SiloNotReached(log, primary.ToString(), e.Message);
            return false;
        }
    }

    private async Task DeclareDeadAsync(SiloAddress primary, TimeSpan interval, CancellationToken stopping)
    {
        try
        {
            await deaths.DeclareUnresponsiveAsync(primary, directory.OtherPossibleSilos(), interval, stopping);
        }
        catch (Exception e) when (!stopping.IsCancellationRequested)
        {
            OrleansLog.LookoutWaits(log, e);
        }
    }
}
