using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>Slows the polling of an application instance down while nothing changes.</summary>
internal sealed partial class PeerSupervisor
{
    private static readonly TimeSpan CalmInterval = TimeSpan.FromSeconds(2);

    /// <summary>How long the groups must be ready, with unchanged silos, before the polling slows down.</summary>
    private static readonly TimeSpan CalmAfter = TimeSpan.FromSeconds(5);

    private volatile TaskCompletionSource _nextDisturbance = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _disturbedAt;

    /// <summary>
    /// Polls immediately if the polling has slowed down, and then at the normal interval. Call this method when a peer
    /// may have moved.
    /// </summary>
    public void Hurry()
    {
        if (silo.Options.IsCompact && silo.Time.GetElapsedTime(Interlocked.Exchange(ref _disturbedAt, silo.Time.GetTimestamp())) > CalmAfter)
            PollNow();
    }

    public async Task FollowMembershipAsync(CancellationToken stopping)
    {
        MembershipVersion known = MembershipVersion.MinValue;
        await foreach (ClusterMembershipSnapshot snapshot in membership.MembershipUpdates.WithCancellation(stopping))
        {
            // Orleans also publishes a snapshot in which only the heartbeats are newer.
            if (snapshot.Version != known)
            {
                Hurry();
                // The peers of a silo that has left can be activated now.
                PollNow();
            }
            known = snapshot.Version;
        }
    }

    private void PollNow() =>
        Interlocked.Exchange(ref _nextDisturbance, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    private TimeSpan NextInterval()
    {
        if (!silo.IsReady)
            Hurry();
        return silo.Options.IsCompact && silo.Time.GetElapsedTime(Volatile.Read(ref _disturbedAt)) > CalmAfter ? CalmInterval : silo.Options.LookInterval;
    }
}
