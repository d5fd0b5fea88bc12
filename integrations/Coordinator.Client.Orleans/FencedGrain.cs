using Orleans;
using Orleans.Core;
using Orleans.Placement;

namespace Coordinator.Client.Orleans;

/// <summary>A base class for grains that must have only one activation at a time.</summary>
/// <remarks>
/// <para>Orleans guarantees a single activation only while cluster membership is stable. This grain acquires a lock
/// before its state is read, holds the lock while the grain is active, and deactivates when the lock is lost or its
/// release is requested. Pass <see cref="FencingToken"/> to the other resources that the grain writes to.</para>
/// <para>A write that an earlier activation has already sent can still commit after this activation has read the state.
/// To prevent that, write the state in <see cref="Grain.OnActivateAsync"/>. A Coordinator outage that outlasts the
/// session TTL deactivates the grain, which loses any state that it has not written.</para>
/// <para>As in any grain, awaits must continue on the grain's scheduler. For a grain with a single state, derive from
/// <see cref="FencedGrain{T}"/> instead of <see cref="Grain{TGrainState}"/>.</para>
/// </remarks>
[Immovable]
public abstract class FencedGrain : Grain, IGrainBase
{
    private readonly GrainActivationLock _fence;

    /// <summary>Initializes a new instance of the <see cref="FencedGrain"/> class.</summary>
    protected FencedGrain() => _fence = new GrainActivationLock(this, () => GrainFactory, () => FenceName, () => FenceTimeout);

    /// <summary>
    /// Gets the fencing token, which increases with each activation. Pass it to any other resource that the grain
    /// writes to.
    /// </summary>
    protected long FencingToken => _fence.Token;

    /// <summary>Gets a token that is canceled when the grain's lock is lost or is about to be released.</summary>
    /// <remarks>
    /// After a loss, the grain deactivates. In any other deactivation, the token is canceled after
    /// <see cref="Grain.OnDeactivateAsync"/> has ended or timed out, so do not wait for the token in that method.
    /// </remarks>
    protected CancellationToken FenceLost => _fence.Lost;

    /// <summary>Gets the name of the grain's lock. The default is <c>grain/</c> followed by the grain ID.</summary>
    /// <remarks>
    /// The name is read before any state is loaded. In a cluster with several Raft groups, changing the name can cause
    /// <see cref="FencingToken"/> to decrease. If the grain ID is not valid in a name, the default ends with its hash.
    /// The default does not contain the service ID, so applications that share a Coordinator also share the lock.
    /// </remarks>
    protected virtual string FenceName => GrainLockName.Of(this.GetGrainId());

    /// <summary>
    /// Gets the maximum time that an activation waits for the grain's lock. The default is 20 seconds.
    /// </summary>
    /// <remarks>
    /// The lock becomes free when the previous activation releases it or when that activation's session expires. If the
    /// wait times out, the new activation fails, and so do its pending calls. Orleans allows 30 seconds for an
    /// activation.
    /// </remarks>
    protected virtual TimeSpan FenceTimeout => TimeSpan.FromSeconds(20);

    /// <summary>
    /// Stores a value together with the activation's fencing token. If the write fails, the grain deactivates.
    /// </summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <param name="state">The persistent state to write to.</param>
    /// <param name="value">The value to store.</param>
    /// <returns>A task that completes when the value has been stored.</returns>
    /// <exception cref="FenceLostException">
    /// The lock is lost or released, or a later activation has written the state. Nothing was stored.
    /// </exception>
    /// <exception cref="global::Orleans.Storage.InconsistentStateException">
    /// Another activation has written the state since this activation read it.
    /// </exception>
    protected Task WriteAsync<T>(IStorage<FencedState<T>> state, T value)
    {
        ArgumentNullException.ThrowIfNull(state);
        return _fence.WriteAsync(() => (state.State, value), state.WriteStateAsync);
    }

    /// <summary>Throws an exception if the grain no longer holds its lock.</summary>
    /// <exception cref="FenceLostException">The lock is lost or released.</exception>
    protected void ThrowIfLost() => _fence.ThrowIfLost();

    /// <inheritdoc/>
    Task IGrainBase.OnActivateAsync(CancellationToken cancellationToken)
    {
        RelocationHint.Remove();
        return OnActivateAsync(cancellationToken);
    }
}
