using Orleans;
using Orleans.Placement;
using Orleans.Runtime;

namespace Coordinator.Client.Orleans;

/// <summary>
/// A base class for fenced grains with a single state. Use it instead of <see cref="Grain{TGrainState}"/>.
/// </summary>
/// <remarks>
/// The grain provides the guarantees of <see cref="FencedGrain"/>. It stores <see cref="Grain{TGrainState}.State"/> in
/// the storage provider that the Orleans attributes specify. Grains of different classes have separate states, even if
/// they have the same key.
/// </remarks>
/// <typeparam name="T">The type of the stored value.</typeparam>
[Immovable]
public abstract class FencedGrain<T> : Grain<FencedState<T>>, IGrainBase
{
    private readonly GrainActivationLock _fence;

    /// <summary>Initializes a new instance of the <see cref="FencedGrain{T}"/> class.</summary>
    protected FencedGrain()
        : this(new FencedGrainStorage<T>())
    {
    }

    private FencedGrain(FencedGrainStorage<T> storage)
        : base(storage)
    {
        _fence = new GrainActivationLock(this, () => GrainFactory, () => FenceName, () => FenceTimeout);
        GrainContext?.ObservableLifecycle.Subscribe(nameof(FencedGrainStorage<>), GrainLifecycleStage.SetupState, _ =>
        {
            storage.Open(GrainContext);
            return ReadStateAsync();
        });
    }

    /// <inheritdoc cref="FencedGrain.FencingToken"/>
    protected long FencingToken => _fence.Token;

    /// <inheritdoc cref="FencedGrain.FenceLost"/>
    protected CancellationToken FenceLost => _fence.Lost;

    /// <inheritdoc cref="FencedGrain.FenceName"/>
    protected virtual string FenceName => GrainLockName.Of(this.GetGrainId());

    /// <inheritdoc cref="FencedGrain.FenceTimeout"/>
    protected virtual TimeSpan FenceTimeout => TimeSpan.FromSeconds(20);

    /// <summary>
    /// Stores a value together with the activation's fencing token. If the write fails, the grain deactivates.
    /// </summary>
    /// <param name="value">The value to store.</param>
    /// <returns>A task that completes when the value has been stored.</returns>
    /// <exception cref="FenceLostException">
    /// The lock is lost or released, or a later activation has written the state. Nothing was stored.
    /// </exception>
    /// <exception cref="global::Orleans.Storage.InconsistentStateException">
    /// Another activation has written the state since this activation read it.
    /// </exception>
    protected Task WriteAsync(T value) => _fence.WriteAsync(() => (State, value), WriteStateAsync);

    /// <summary>Stores the current value in the same way as <see cref="WriteAsync"/>.</summary>
    /// <returns>A task that completes when the value has been stored.</returns>
    /// <inheritdoc cref="WriteAsync" path="/exception"/>
    protected override Task WriteStateAsync() => _fence.WriteAsync(() => (State, State.Value!), base.WriteStateAsync);

    /// <summary>Deletes the stored state, with the checks of <see cref="WriteAsync"/>.</summary>
    /// <returns>A task that completes when the state has been deleted.</returns>
    /// <inheritdoc cref="WriteAsync" path="/exception"/>
    protected override Task ClearStateAsync() => _fence.WriteAsync(() => (State, State.Value!), base.ClearStateAsync);

    /// <inheritdoc cref="FencedGrain.ThrowIfLost"/>
    protected void ThrowIfLost() => _fence.ThrowIfLost();

    /// <inheritdoc/>
    Task IGrainBase.OnActivateAsync(CancellationToken cancellationToken)
    {
        RelocationHint.Remove();
        return OnActivateAsync(cancellationToken);
    }
}
