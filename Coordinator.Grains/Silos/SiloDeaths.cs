using System.Collections.Concurrent;
using Coordinator.Grains.Orleans;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>
/// Declares a silo dead after confirming that its port is closed (<c>ECONNREFUSED</c>), or that it is an unresponsive
/// primary instance.
/// </summary>
/// <remarks>
/// Invariant: a second silo must confirm the failure, unless the failed silo's process ran on this machine and has
/// exited. Without a confirmation, the decision is left to the Orleans probes. As with those probes, an unresponsive
/// silo needs no confirmation in a cluster of two.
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

    /// <summary>Declares a silo dead that has missed the probes of <see cref="PrimaryMonitor"/>.</summary>
    /// <param name="live">The other members, which may include the suspected silo.</param>
    /// <param name="timeout">How long to wait for a confirmation.</param>
    public async Task DeclareUnresponsiveAsync(SiloAddress suspect, IReadOnlyList<SiloAddress> live, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!live.Contains(suspect))
            return;
        bool isConfirmed = live.Count == 1 || await IsConfirmedElsewhereAsync(
            suspect, live, other => others.IsUnresponsiveAsync(other, suspect).WaitAsync(timeout, time, cancellationToken), cancellationToken);
        if (isConfirmed && await membership.TryKill(suspect) && _reported.TryAdd(suspect, true))
            OrleansLog.PrimaryIsUnresponsive(log, suspect.ToString());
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
                    return await IsConfirmedElsewhereAsync(rejecting, live, other => others.IsDesertedAsync(other, rejecting), cancellationToken);
            }
            await Task.Delay(LookInterval, time, cancellationToken);
        }
        return false;
    }

    private async Task<bool> IsConfirmedElsewhereAsync(
        SiloAddress suspect, IEnumerable<SiloAddress> live, Func<SiloAddress, Task<bool>> confirms, CancellationToken cancellationToken)
    {
        Task<bool>[] asked = [.. live.Where(other => !other.Equals(suspect)).Select(other => AskAsync(other, confirms, cancellationToken))];
        await foreach (Task<bool> response in Task.WhenEach(asked).WithCancellation(cancellationToken))
        {
            if (await response)
                return true;
        }
        return false;
    }

    private async Task<bool> AskAsync(SiloAddress other, Func<SiloAddress, Task<bool>> confirms, CancellationToken cancellationToken)
    {
        try
        {
            return await confirms(other).WaitAsync(cancellationToken);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            // The silo may run an older version that does not support this query.
            OrleansLog.SiloNotReached(log, other.ToString(), e.Message);
            return false;
        }
    }
}
