using Coordinator.Client;
using Coordinator.DistributedLock;
using Coordinator.Testing;
using Medallion.Threading;

namespace Coordinator.Tests.Integrations.DistributedLock;

/// <summary>
/// Tests how DistributedLock's upgradeable read locks report a deadlock, against an in-process cluster.
/// </summary>
public sealed class UpgradeableReadLockHandleTests
{
    [Fact]
    public async Task Every_upgrade_method_throws_DeadlockException_if_it_would_wait_forever()
    {
        await using TestCluster cluster = new();
        CoordinatorClient first = cluster.CreateClient("first", client => client.RejectDeadlocks = true);
        CoordinatorClient second = cluster.CreateClient("second", client => client.RejectDeadlocks = true);
        using CoordinatorDistributedSynchronizationProvider provider = new(first);
        await using IDistributedLockUpgradeableHandle upgradeable =
            await provider.CreateUpgradeableReaderWriterLock("x").AcquireUpgradeableReadLockAsync();
        LockHandle other = await first.Locks.AcquireAsync("y");
        await using ReaderWriterLockHandle reader = await second.ReaderWriterLocks.AcquireReadLockAsync("x");
        Task<LockHandle> waiting = second.Locks.AcquireAsync("y");
        await cluster.AdvanceAsync(TimeSpan.Zero);

        Assert.Throws<DeadlockException>(() => upgradeable.UpgradeToWriteLock());
        Assert.Throws<DeadlockException>(() => upgradeable.TryUpgradeToWriteLock(TimeSpan.FromMinutes(1)));
        await Assert.ThrowsAsync<DeadlockException>(() => upgradeable.UpgradeToWriteLockAsync().AsTask());
        await Assert.ThrowsAsync<DeadlockException>(() => upgradeable.TryUpgradeToWriteLockAsync(TimeSpan.FromMinutes(1)).AsTask());

        Assert.True(upgradeable.GetHolding().IsHeld);
        await other.DisposeAsync();
        await (await waiting).DisposeAsync();
    }
}
