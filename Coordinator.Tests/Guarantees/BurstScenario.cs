using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Client;
using Coordinator.Tests.Client;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks that a client keeps a lock and a lease while a burst of its own requests times out.</summary>
internal static class BurstScenario
{
    private const int Locks = 12_000;

    /// <summary>
    /// Stands for a small CPU quota. At this speed, the burst outlasts the default TTL on any machine, and most of its
    /// requests time out.
    /// </summary>
    private static readonly TimeSpan TimePerCall = TimeSpan.FromMilliseconds(1);

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    public static async Task RunAsync(CoordinatorClient client)
    {
        using HealthyHolderAssert holder = new();
        await using LockHandle held = await client.Locks.AcquireAsync("shop/before-burst", WaitTimeout);
        await using LeaseHandle lease = await client.Leases.AcquireAsync("shop/burst-lease", "first", new CoordinatorClientOptions().SessionTtl);

        (int granted, CoordinatorException[] errors) =
            await ClientThreadObserver.RunAsync(() => LockBurst.RunAsync(client, Locks, TimeSpan.FromSeconds(1)), () => Thread.Sleep(TimePerCall));

        holder.Kept(held.IsHeld);
        holder.Kept(lease.IsHeld, "A healthy holder lost its lease.");
        Assert.Empty(errors);
        Assert.InRange(granted, 0, Locks / 2);
        HoldingDescription? description = await client.Locks.DescribeAsync(held.Name);
        Assert.NotNull(description);
        Assert.Equal(held.FencingToken, Assert.Single(description.Holders).FencingToken);
    }
}
