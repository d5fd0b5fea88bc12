using System.Diagnostics;
using Coordinator.Client;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks that a lease does not expire early, and that a watch reports the changes that it missed.</summary>
internal static class ExpiryScenario
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    public static async Task OverflowWatchBufferAsync(CoordinatorClient first, CoordinatorClient second)
    {
        const string Key = "shop/watched";
        ConfigRevision start = await first.Configuration.PutAsync(Key, "first");
        await first.Configuration.PutAsync(Key, "second");
        // The buffer holds 16 MiB of replaced values.
        for (int i = 0; i < 18; i++)
            await first.Configuration.PutAsync("shop/large", new byte[1 << 20]);
        // A follower still serves the whole watch until it has applied these writes.
        await UntilAsync(async () =>
        {
            try
            {
                ConfigUpdate update =
                    await second.Configuration.WatchAsync(Key, new() { FromRevision = start.Revision }).FirstAsync().AsTask().WaitAsync(WaitTimeout);
                Assert.Equal("first", Assert.Single(update.Changes).Entry!.GetString());
                return false;
            }
            catch (RevisionCompactedException)
            {
                return true;
            }
        });
    }

    public static async Task ExpireLeaseAsync(CoordinatorClient first, CoordinatorClient second)
    {
        TimeSpan ttl = TimeSpan.FromSeconds(2);
        await using LeaseHandle expiring = await first.Leases.AcquireAsync("shop/lease", "first", ttl, renews: false);
        // The renewal must be later than the drift margin, or an expiry that counts from the grant would also pass.
        await Task.Delay(ttl / 10);
        long renewedAt = Stopwatch.GetTimestamp();
        await expiring.RenewAsync();
        await UntilAsync(async () =>
        {
            await using LeaseHandle? successor = await second.Leases.TryAcquireAsync("shop/lease", "second", WaitTimeout);
            return successor is not null;
        });
        // Servers can disagree by the drift margin of rule 13.
        Assert.InRange(Stopwatch.GetElapsedTime(renewedAt), ttl * 0.97, TimeSpan.MaxValue);
        Assert.False(expiring.IsHeld);
    }
}
