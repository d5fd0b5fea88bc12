using System.Collections.Concurrent;
using Coordinator.Grains.Orleans;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>
/// Declares a silo dead after confirming that its port is closed (<c>ECONNREFUSED</c>).
/// </summary>
/// <remarks>
/// Invariant: a second silo must confirm the failure, unless the failed silo's process ran on this machine and has
/// exited. Without a confirmation, the decision is left to the Orleans probes.
/// </remarks>
internal sealed class SiloDeaths(
    SiloSigns signs, PeersHereClient others, IClusterMembershipService membership, TimeProvider time, ILogger log)
{
    /// <summary>
    /// The number of times to check whether the process has exited. The kernel closes a killed process's connections
    /// shortly before the process is gone.
    /// </summary>
    private const int Looks = 20;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(5);

    private readonly ConcurrentDictionary<SiloAddress, bool> _reported = [];

    /// <summary>
    /// Declares the silo dead if its failure is confirmed. Call this method repeatedly for as long as the silo is still
    /// listed as a member, because updating the membership table can fail.
    /// </summary>
    /// <param name="live">The other members, which may include the suspected silo.</param>
    public async Task DeclareAsync(SiloAddress rejecting, IEnumerable<SiloAddress> live, CancellationToken cancellationToken)
    {
        if (await IsConfirmedAsync(rejecting, live, cancellationToken) && await membership.TryKill(rejecting) && _reported.TryAdd(rejecting, true))
            OrleansLog.SiloIsGone(log, rejecting.ToString());
    }

    private async Task<bool> IsConfirmedAsync(SiloAddress rejecting, IEnumerable<SiloAddress> live, CancellationToken cancellationToken)
    {
        for (int look = 0; look < Looks; look++)
        {
            switch (signs.HasEnded(rejecting))
            {
                case true:
                    return true;
                case null:
                    return await IsRejectedElsewhereAsync(rejecting, live, cancellationToken);
            }
            await Task.Delay(LookInterval, time, cancellationToken);
        }
        return false;
    }

    private async Task<bool> IsRejectedElsewhereAsync(
        SiloAddress rejecting, IEnumerable<SiloAddress> live, CancellationToken cancellationToken)
    {
        Task<bool>[] asked = [.. live.Where(other => !other.Equals(rejecting)).Select(other => AskAsync(other, rejecting, cancellationToken))];
        await foreach (Task<bool> response in Task.WhenEach(asked).WithCancellation(cancellationToken))
        {
            if (await response)
                return true;
        }
        return false;
    }

    private async Task<bool> AskAsync(SiloAddress other, SiloAddress rejecting, CancellationToken cancellationToken)
    {
        try
        {
            return await others.IsDesertedAsync(other, rejecting).WaitAsync(cancellationToken);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            // The silo may run an older version that does not support this query.
            OrleansLog.SiloNotReached(log, other.ToString(), e.Message);
            return false;
        }
    }
}
