namespace Coordinator.Client;

/// <summary>
/// Acquires with a <see cref="CancellationToken"/> and no options. As extensions, so that what fits an acquire with options goes on meaning
/// that one.
/// </summary>
public static class AcquireExtensions
{
    /// <inheritdoc cref="CoordinatorLocks.AcquireAsync"/>
    public static Task<LockHandle> AcquireAsync(this CoordinatorLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).AcquireAsync(name, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorLocks.TryAcquireAsync"/>
    public static Task<LockHandle?> TryAcquireAsync(this CoordinatorLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).TryAcquireAsync(name, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorLocks.AcquireAllAsync"/>
    public static Task<LockHandle> AcquireAllAsync(this CoordinatorLocks locks, IReadOnlyList<string> names, CancellationToken cancellationToken) =>
        Given(locks).AcquireAllAsync(names, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorLocks.TryAcquireAllAsync"/>
    public static Task<LockHandle?> TryAcquireAllAsync(this CoordinatorLocks locks, IReadOnlyList<string> names, CancellationToken cancellationToken) =>
        Given(locks).TryAcquireAllAsync(names, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorReaderWriterLocks.AcquireReadLockAsync"/>
    public static Task<ReaderWriterLockHandle> AcquireReadLockAsync(
        this CoordinatorReaderWriterLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).AcquireReadLockAsync(name, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorReaderWriterLocks.TryAcquireReadLockAsync"/>
    public static Task<ReaderWriterLockHandle?> TryAcquireReadLockAsync(
        this CoordinatorReaderWriterLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).TryAcquireReadLockAsync(name, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorReaderWriterLocks.AcquireWriteLockAsync"/>
    public static Task<ReaderWriterLockHandle> AcquireWriteLockAsync(
        this CoordinatorReaderWriterLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).AcquireWriteLockAsync(name, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorReaderWriterLocks.TryAcquireWriteLockAsync"/>
    public static Task<ReaderWriterLockHandle?> TryAcquireWriteLockAsync(
        this CoordinatorReaderWriterLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).TryAcquireWriteLockAsync(name, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorReaderWriterLocks.AcquireUpgradeableReadLockAsync"/>
    public static Task<ReaderWriterLockHandle> AcquireUpgradeableReadLockAsync(
        this CoordinatorReaderWriterLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).AcquireUpgradeableReadLockAsync(name, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorReaderWriterLocks.TryAcquireUpgradeableReadLockAsync"/>
    public static Task<ReaderWriterLockHandle?> TryAcquireUpgradeableReadLockAsync(
        this CoordinatorReaderWriterLocks locks, string name, CancellationToken cancellationToken) =>
        Given(locks).TryAcquireUpgradeableReadLockAsync(name, null, cancellationToken);

    /// <summary>Waits for one permit.</summary>
    /// <inheritdoc cref="CoordinatorSemaphores.AcquireAsync"/>
    public static Task<SemaphoreHandle> AcquireAsync(
        this CoordinatorSemaphores semaphores, string name, int limit, CancellationToken cancellationToken) =>
        Given(semaphores).AcquireAsync(name, limit, 1, null, cancellationToken);

    /// <summary>Tries once to get one permit.</summary>
    /// <inheritdoc cref="CoordinatorSemaphores.TryAcquireAsync"/>
    public static Task<SemaphoreHandle?> TryAcquireAsync(
        this CoordinatorSemaphores semaphores, string name, int limit, CancellationToken cancellationToken) =>
        Given(semaphores).TryAcquireAsync(name, limit, 1, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorElections.CampaignAsync"/>
    public static Task<LeadershipHandle> CampaignAsync(
        this CoordinatorElections elections, string name, string value, CancellationToken cancellationToken) =>
        Given(elections).CampaignAsync(name, value, null, cancellationToken);

    /// <inheritdoc cref="CoordinatorElections.TryCampaignAsync"/>
    public static Task<LeadershipHandle?> TryCampaignAsync(
        this CoordinatorElections elections, string name, string value, CancellationToken cancellationToken) =>
        Given(elections).TryCampaignAsync(name, value, null, cancellationToken);

    private static T Given<T>(T? holdings) where T : class => holdings ?? throw new ArgumentNullException(nameof(holdings));
}
