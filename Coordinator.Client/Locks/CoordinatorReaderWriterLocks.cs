using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// Locks that many may hold to read, or one to write; first come first served over all clients, so that readers never
/// pass a writer who waits. Readers of one client share one holding: who comes while another reads enters at once,
/// unless a writer waits. Whoever reads one name twice at a time sets <see cref="AcquireOptions.IsReentrant"/>: otherwise he could
/// wait for himself. Whoever wants a place of their own in the queue takes a session of their own.
/// The names are those of <see cref="CoordinatorLocks"/>.
/// </summary>
public class CoordinatorReaderWriterLocks : CoordinatorHoldings
{
    internal CoordinatorReaderWriterLocks(ClientGroups groups) : base(groups, HoldingKind.Lock)
    {
    }

    protected CoordinatorReaderWriterLocks()
    {
    }

    /// <summary>Waits until nobody writes.</summary>
    /// <inheritdoc cref="CoordinatorLocks.AcquireAsync"/>
    public virtual Task<ReaderWriterLockHandle> AcquireReadLockAsync(
        string name, AcquireOptions? options = null, CancellationToken cancellationToken = default) =>
        AcquireAsync(name, isShared: true, options, cancellationToken);

    /// <summary>As <see cref="AcquireReadLockAsync"/>, but null if the wait ends without it; without options: one try.</summary>
    public virtual Task<ReaderWriterLockHandle?> TryAcquireReadLockAsync(
        string name, AcquireOptions? options = null, CancellationToken cancellationToken = default) =>
        TryAcquireAsync(name, isShared: true, options, cancellationToken);

    /// <summary>Waits until nobody reads or writes.</summary>
    /// <inheritdoc cref="CoordinatorLocks.AcquireAsync"/>
    public virtual Task<ReaderWriterLockHandle> AcquireWriteLockAsync(
        string name, AcquireOptions? options = null, CancellationToken cancellationToken = default) =>
        AcquireAsync(name, isShared: false, options, cancellationToken);

    /// <summary>As <see cref="AcquireWriteLockAsync"/>, but null if the wait ends without it; without options: one try.</summary>
    public virtual Task<ReaderWriterLockHandle?> TryAcquireWriteLockAsync(
        string name, AcquireOptions? options = null, CancellationToken cancellationToken = default) =>
        TryAcquireAsync(name, isShared: false, options, cancellationToken);

    /// <summary>
    /// Waits until nobody writes, and no other reader has the right to upgrade. Held beside plain readers. Its
    /// <see cref="ReaderWriterLockHandle.UpgradeAsync"/> is never refused for another reader's: it waits for the readers to leave,
    /// before all others who wait.
    /// </summary>
    /// <remarks>
    /// A session holds a lock once. So this is held in another session of the client than its plain read locks. A
    /// <see cref="CoordinatorSession"/> has no other: there it waits for the session's own readers of the name. So it does with
    /// <see cref="AcquireOptions.RefusesDeadlock"/>, as cycles are found among sessions; that wait is refused.
    /// </remarks>
    /// <exception cref="CoordinatorException">
    /// The cluster refused. <see cref="ErrorCode.MemberNotUpgraded"/>: it has yet to be upgraded, and the upgrade confirmed.
    /// </exception>
    /// <inheritdoc cref="CoordinatorLocks.AcquireAsync"/>
    [AsyncMethodBuilder(typeof(CallerTask<>))]
    public virtual async Task<ReaderWriterLockHandle> AcquireUpgradeableReadLockAsync(
        string name, AcquireOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new AcquireOptions();
        TimeSpan wait = options.WaitOr(Timeout.InfiniteTimeSpan);
        return await TryAcquireUpgradeableAsync(name, options, wait, cancellationToken).ConfigureAwait(false)
            ?? throw await NotAcquiredAsync([name], wait, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// As <see cref="AcquireUpgradeableReadLockAsync"/>, but null if the wait ends without it; without options: one try.
    /// </summary>
    [AsyncMethodBuilder(typeof(CallerTask<>))]
    public virtual async Task<ReaderWriterLockHandle?> TryAcquireUpgradeableReadLockAsync(
        string name, AcquireOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new AcquireOptions();
        return await TryAcquireUpgradeableAsync(name, options, options.WaitOr(TimeSpan.Zero), cancellationToken)
            .ConfigureAwait(false);
    }

    private async Task<ReaderWriterLockHandle?> TryAcquireUpgradeableAsync(
        string name, AcquireOptions options, TimeSpan wait, CancellationToken cancellationToken)
    {
        AcquireRequest request = options.ToRequest(HoldingKind.Lock, name) with { IsShared = true, IsUpgradeable = true };
        // Who waits for whom is known by session: what is held in another one closes no cycle.
        ClientGroups groups = options.RefusesDeadlock ?? Groups.Options.RefusesDeadlocks ? Groups : Groups.Beside;
        return await groups.TryAcquireAsync(request, wait, cancellationToken).ConfigureAwait(false) is { } holding
            ? new ReaderWriterLockHandle(groups.Of(name), holding)
            : null;
    }

    [AsyncMethodBuilder(typeof(CallerTask<>))]
    private async Task<ReaderWriterLockHandle> AcquireAsync(
        string name, bool isShared, AcquireOptions? options, CancellationToken cancellationToken)
    {
        options ??= new AcquireOptions();
        Holding holding = await AcquireAsync(
            options.ToRequest(HoldingKind.Lock, name) with { IsShared = isShared },
            options.WaitOr(Timeout.InfiniteTimeSpan), cancellationToken).ConfigureAwait(false);
        return new ReaderWriterLockHandle(Groups.Of(name), holding);
    }

    [AsyncMethodBuilder(typeof(CallerTask<>))]
    private async Task<ReaderWriterLockHandle?> TryAcquireAsync(
        string name, bool isShared, AcquireOptions? options, CancellationToken cancellationToken)
    {
        options ??= new AcquireOptions();
        return await Groups.TryAcquireAsync(
            options.ToRequest(HoldingKind.Lock, name) with { IsShared = isShared },
            options.WaitOr(TimeSpan.Zero), cancellationToken).ConfigureAwait(false) is { } holding
            ? new ReaderWriterLockHandle(Groups.Of(name), holding)
            : null;
    }
}
