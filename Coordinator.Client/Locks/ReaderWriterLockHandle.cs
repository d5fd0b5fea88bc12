using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// A reader-writer lock that was granted: shared with other readers, or exclusive. Readers of one client share one
/// holding of its session, and with it the token.
/// </summary>
public class ReaderWriterLockHandle : HoldingHandle
{
    internal ReaderWriterLockHandle(ClientRuntime runtime, Holding holding) : base(runtime, holding)
    {
    }

    protected ReaderWriterLockHandle()
    {
    }

    /// <summary>Gets a value that indicates whether other callers can hold a read lock at the same time.</summary>
    public virtual bool IsShared => Holding is { IsShared: true };

    /// <summary>
    /// Makes the read lock a write lock, once all other readers have left; it goes before all who wait for the lock.
    /// <see cref="HoldingHandle.FencingToken"/> is another one then; read it anew. Without success the read lock stays.
    /// </summary>
    /// <param name="wait">As in <see cref="AcquireOptions.Wait"/>.</param>
    /// <exception cref="LockNotAcquiredException">The wait is over; the read lock is held as before.</exception>
    /// <exception cref="CoordinatorException">
    /// <see cref="ErrorCode.UpgradeInProgress"/>: another reader upgrades, or has the right to, and would wait for this one to
    /// leave for ever: release this lock. Never of an upgradeable read lock. <see cref="ErrorCode.LockNotHeld"/> or
    /// <see cref="ErrorCode.SessionNotFound"/>: it is lost. <see cref="ErrorCode.LockAlreadyHeld"/>: it is a write lock.
    /// </exception>
    [AsyncMethodBuilder(typeof(CallerTask))]
    public virtual async Task UpgradeAsync(TimeSpan wait, CancellationToken cancellationToken = default)
    {
        if (!await UpgradeHoldingAsync(wait, cancellationToken).ConfigureAwait(false))
            throw new LockNotAcquiredException(Name, $"The read lock \"{Name}\" could not be upgraded within {wait}.");
    }

    /// <summary>As <see cref="UpgradeAsync"/>.</summary>
    /// <returns>False if the wait is over: the read lock is held as before.</returns>
    [AsyncMethodBuilder(typeof(CallerTask<>))]
    public virtual async Task<bool> TryUpgradeAsync(
        TimeSpan wait = default, CancellationToken cancellationToken = default) =>
        await UpgradeHoldingAsync(wait, cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Converts the write lock to a read lock without releasing it. The fencing token does not change. A lock that was
    /// upgradeable before its upgrade is upgradeable again.
    /// </summary>
    /// <remarks>
    /// Stop writing before you call this method. Cancellation and timeouts end only the wait: the handle is
    /// <see cref="IsShared">shared</see> once the downgrade has started, and the client completes it in the background.
    /// </remarks>
    /// <exception cref="CoordinatorException">The lock is no longer held.</exception>
    /// <exception cref="CoordinatorOutcomeUnknownException">The cluster did not confirm the downgrade in time.</exception>
    [AsyncMethodBuilder(typeof(CallerTask))]
    public virtual async Task DowngradeAsync(CancellationToken cancellationToken = default)
    {
        ThrowIfReleased();
        Command command = new() { DowngradeLock = Holding.ToDowngradeLock() };
        await Runtime.ExecuteAsync(new HoldingOperation(Holding, command), cancellationToken).ConfigureAwait(false);
    }

    private async Task<bool> UpgradeHoldingAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        Acquires.CheckWait(wait);
        ThrowIfReleased();
        Completion completion =
            await Runtime.RunAsync(new AcquireOperation(Holding, wait), cancellationToken).ConfigureAwait(false);
        return completion is Completion.Acquired;
    }

    // The grant of a kept lock outlives this handle, and may belong to another caller by now.
    private void ThrowIfReleased()
    {
        if (HasReleaseStarted)
            throw Refusal.Of(ErrorCode.LockNotHeld, $"The handle of lock '{Name}' has been released. Acquire the lock again.");
    }
}
