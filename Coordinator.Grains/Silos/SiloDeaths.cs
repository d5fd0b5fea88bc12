using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// Declares a silo dead whose machine refuses connections. Invariant: no silo decides that alone, unless the other one's
/// process ran on the same machine and has ended. Who gets no confirmation leaves it to Orleans' probes.
/// </summary>
internal sealed class SiloDeaths(
    SiloSigns signs, PeersHereClient others, IClusterMembershipService membership, TimeProvider time, ILogger log)
{
    /// <summary>The kernel closes the connections of a process that was killed a moment before it has ended.</summary>
    private const int Looks = 20;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(5);

    private readonly ConcurrentDictionary<SiloAddress, bool> _told = [];

    /// <summary>Once that is confirmed. To be called again while the silo is still listed: the membership table may be out of reach.</summary>
    /// <param name="live">Other members; the silo itself may be among them.</param>
    public async Task DeclareAsync(SiloAddress refusing, IEnumerable<SiloAddress> live, CancellationToken cancellationToken)
    {
        if (await IsConfirmedAsync(refusing, live, cancellationToken) && await membership.TryKill(refusing) && _told.TryAdd(refusing, true))
            OrleansLog.SiloIsGone(log, refusing.ToString());
    }

    private async Task<bool> IsConfirmedAsync(SiloAddress refusing, IEnumerable<SiloAddress> live, CancellationToken cancellationToken)
    {
        for (int look = 0; look < Looks; look++)
        {
            switch (signs.HasEnded(refusing))
            {
                case true:
                    return true;
                case null:
                    return await IsRefusedElsewhereAsync(refusing, live, cancellationToken);
            }
            await Task.Delay(LookInterval, time, cancellationToken);
        }
        return false;
    }

    private async Task<bool> IsRefusedElsewhereAsync(
        SiloAddress refusing, IEnumerable<SiloAddress> live, CancellationToken cancellationToken)
    {
        Task<bool>[] asked = [.. live.Where(other => !other.Equals(refusing)).Select(other => AskAsync(other, refusing, cancellationToken))];
        await foreach (Task<bool> answer in Task.WhenEach(asked).WithCancellation(cancellationToken))
        {
            if (await answer)
                return true;
        }
        return false;
    }

    private async Task<bool> AskAsync(SiloAddress other, SiloAddress refusing, CancellationToken cancellationToken)
    {
        try
        {
            return await others.IsDesertedAsync(other, refusing).WaitAsync(cancellationToken);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            // It may run an earlier program, which does not know the question.
            OrleansLog.SiloNotReached(log, other.ToString(), e.Message);
            return false;
        }
    }
}
