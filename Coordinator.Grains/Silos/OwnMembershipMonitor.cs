using Microsoft.Extensions.Logging;
using Orleans.Runtime;
using MemberStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Grains;

/// <summary>
/// Monitors whether this silo is still a member of the cluster. The other silos declare a silo dead if it is
/// unresponsive for a few seconds. A silo that was only paused learns of this when it next reads the membership table,
/// which can take a minute.
/// </summary>
/// <remarks>
/// Invariant: after a long pause, the silo does not report itself as ready until it has read the membership table.
/// </remarks>
internal sealed class OwnMembershipMonitor(
    IClusterMembershipService membership, ISiloStatusOracle silos, TimeProvider time, ILogger log)
{
    /// <summary>
    /// The longest time for which the process can be paused without having to check its cluster membership afterward.
    /// It is shorter than the time after which an unresponsive silo is declared dead.
    /// </summary>
    internal static readonly TimeSpan MaxStill = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private long _movedAt = time.GetTimestamp();

    private TimeSpan Still => time.GetElapsedTime(Volatile.Read(ref _movedAt));

    /// <summary>
    /// Returns the reason why this silo may no longer be a member, or <see langword="null"/> if it is one.
    /// </summary>
    public string? Doubt() =>
        silos.CurrentStatus == MemberStatus.Dead ? "The other silos have declared this silo dead."
        : Still > MaxStill ? "This silo was paused and is checking whether the other silos have declared it dead."
        : null;

    public async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Interval, time);
        Moved();
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (Still <= MaxStill || await IsMemberAsync(stopping))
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
