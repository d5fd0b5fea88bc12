using Microsoft.Extensions.Logging;
using Orleans.Runtime;
using MemberStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// Knows whether this silo is still a member of the cluster. The others declare a silo dead that does not answer for some
/// seconds. If it was only paused, it learns of that when it next reads the membership table, which may take a minute.
/// Invariant: after such a pause the silo is not ready until it has read the table.
/// </summary>
internal sealed class OwnMembershipMonitor(
    IClusterMembershipService membership, ISiloStatusOracle silos, TimeProvider time, ILogger log)
{
    /// <summary>Shorter than any silence after which a silo is declared dead.</summary>
    internal static readonly TimeSpan StillMax = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private long _movedAt = time.GetTimestamp();

    private TimeSpan Still => time.GetElapsedTime(Volatile.Read(ref _movedAt));

    /// <summary>Why this silo may no longer be a member; null: it is one.</summary>
    public string? Doubt() =>
        silos.CurrentStatus == MemberStatus.Dead ? "The other silos have declared this one dead."
        : Still > StillMax ? "This silo stood still, and asks whether the others have declared it dead."
        : null;

    public async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Interval, time);
        Moved();
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (Still <= StillMax || await IsMemberAsync(stopping))
                Moved();
        }
    }

    private async Task<bool> IsMemberAsync(CancellationToken stopping)
    {
        OrleansLog.SiloStoodStill(log, Still);
        try
        {
            await membership.Refresh(default, stopping);
            return silos.CurrentStatus != MemberStatus.Dead;
        }
        catch (Exception e) when (!stopping.IsCancellationRequested)
        {
            OrleansLog.MembershipNotRead(log, e.Message);
            return false;
        }
    }

    private void Moved() => Volatile.Write(ref _movedAt, time.GetTimestamp());
}
