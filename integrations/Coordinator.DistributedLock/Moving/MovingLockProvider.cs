using Medallion.Threading;

namespace Coordinator.DistributedLock;

/// <summary>
/// Acquires each lock in both systems during a migration, while some processes still use only the previous system.
/// </summary>
internal sealed class MovingLockProvider(IDistributedLockProvider before, IDistributedLockProvider now) : IDistributedLockProvider
{
    public IDistributedLock CreateLock(string name) => new BothLocks(before.CreateLock(name), now.CreateLock(name));
}
