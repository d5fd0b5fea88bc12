using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Core;
using Orleans.Runtime;

namespace Coordinator.Client.Orleans;

/// <summary>
/// The lock of one activation of a fenced grain. Invariant: the lock is acquired before any state is read, and is held
/// until the grain has been notified of its deactivation and <see cref="Lost"/> is canceled. Acquiring the lock in
/// <see cref="Grain.OnActivateAsync"/> would be too late. Orleans reads the state before that call, so the grain could
/// miss the previous holder's last writes.
/// </summary>
internal sealed class GrainActivationLock : ILifecycleObserver, IGrainMigrationParticipant
{
    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(2);

    private readonly Grain _grain;
    private readonly Func<IGrainFactory> _grains;
    private readonly Func<string> _name;
    private readonly Func<TimeSpan> _timeout;
    private LockHandle? _lock;
    private Task<bool?> _isHeldInLog = Task.FromResult<bool?>(true);
    private CancellationTokenRegistration _lost;
    private CancellationTokenRegistration _releaseRequested;
    private bool _hasMigrated;

    /// <summary>
    /// Initializes the instance and subscribes it to the grain's lifecycle. The grain's constructor calls this
    /// constructor, so the delegates are not invoked until activation starts.
    /// </summary>
    public GrainActivationLock(Grain grain, Func<IGrainFactory> grains, Func<string> name, Func<TimeSpan> timeout)
    {
        (_grain, _grains, _name, _timeout) = (grain, grains, name, timeout);
        // A grain that a test constructs directly has no lifecycle.
        if (grain.GrainContext?.ObservableLifecycle is not { } lifecycle)
            return;
        lifecycle.Subscribe(nameof(GrainActivationLock), GrainLifecycleStage.First, this);
        lifecycle.AddMigrationParticipant(this);
        lifecycle.Subscribe($"{nameof(GrainActivationLock)}.State", GrainLifecycleStage.SetupState + 1, CheckStatesAsync);
    }

    public long Token => Lock.FencingToken;

    public CancellationToken Lost => Lock.LostToken;

    private LockHandle Lock => _lock ?? throw new InvalidOperationException("The grain has not been activated yet or has been deactivated.");

    /// <summary>Acquires the grain's lock.</summary>
    /// <exception cref="LockNotAcquiredException">Another activation still holds the lock.</exception>
    public async Task OnStart(CancellationToken cancellationToken = default)
    {
        IGrainContext context = _grain.GrainContext;
        string name = _name();
        CoordinatorClient client = _grains().GetCoordinator();
        // A client that was connected before waits for the hosting silos to return.
        if (client.IsOverGrains && client.Router.Count == 0
            && !await ServingSiloFinder.ExistsAsync(context.ActivationServices, ServingSiloFinder.ConnectionGrainType).ConfigureAwait(true))
        {
            throw new InvalidOperationException($"The fenced grain {context.GrainId} cannot acquire its lock. {ServingSiloFinder.NoHost}");
        }

        Task<LockHandle> acquisition = AcquireAsync(client, name, cancellationToken);
        if (context.ActivationServices.GetService<IActivationSupervisor>() is { } supervisor)
            await supervisor.SuperviseAsync(context, name, acquisition).ConfigureAwait(true);
        LockHandle held = await acquisition.ConfigureAwait(true);
        // Orleans does not wait for a canceled activation, so OnStop might already have run.
        if (cancellationToken.IsCancellationRequested)
        {
            await held.DisposeAsync().ConfigureAwait(true);
            throw new OperationCanceledException(cancellationToken);
        }

        _lock = held;
        // After the shutdown timeout, the host disposes the client even if a call of this grain is still running.
        _lock.KeepAfterClientDisposal();
        _lost = _lock.LostToken.UnsafeRegister(_ => End($"The lock {name} was lost."), null);
        _releaseRequested = _lock.ReleaseRequested.UnsafeRegister(_ => End($"The release of the lock {name} was requested."), null);
    }

    /// <summary>
    /// Cancels <see cref="Lost"/> and then releases the grain's lock. This method runs after the grain's
    /// <see cref="Grain.OnDeactivateAsync"/> has ended or timed out, and also if the activation has failed.
    /// </summary>
    public async Task OnStop(CancellationToken cancellationToken = default)
    {
        await _lost.DisposeAsync().ConfigureAwait(true);
        await _releaseRequested.DisposeAsync().ConfigureAwait(true);
        if (_lock is { } held)
        {
            // The application's callbacks can block, and must not block the grain's scheduler.
            await Task.Run(held.NotifyBeforeRelease, CancellationToken.None).ConfigureAwait(true);
            // An unconfirmed release continues in the background, and the end of the session also releases the lock.
            await held.ReleaseAsync(cancellationToken).WaitAsync(ReleaseTimeout, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }
    }

    public void OnDehydrate(IDehydrationContext dehydrationContext)
    {
        // Orleans migrates the state automatically. The lock is not migrated.
    }

    public void OnRehydrate(IRehydrationContext rehydrationContext) => _hasMigrated = true;

    /// <summary>Stores a value with the current fencing token.</summary>
    /// <param name="read">
    /// Returns the state and its new value. It runs after the lock check, because Orleans rejects access to the state
    /// of an ended activation with another exception.
    /// </param>
    /// <param name="write">Writes the state to storage.</param>
    public async Task WriteAsync<T>(Func<(FencedState<T> State, T Value)> read, Func<Task> write)
    {
        ThrowIfLost();
        (FencedState<T> state, T value) = read();
        // Comparing this activation's fencing token with the token in the loaded state is safe, because the storage
        // provider rejects a write if the state has changed since it was read. A higher stored token does not prove
        // that a newer activation exists. The token can come from another cluster, or from another Raft group if the
        // lock was renamed. If the stored token is higher, query the cluster to check whether this activation still
        // holds the lock.
        if (state.Token > Token)
            _isHeldInLog = Lock.IsHeldInLogAsync(CancellationToken.None);
        // Update the state before the first await, so that interleaved calls to a reentrant grain see the new value.
        state.Token = Token;
        state.Value = value;
        if (await _isHeldInLog.ConfigureAwait(true) != true)
        {
            string why = $"The state of {_name()} was written with a higher fencing token than this activation's token {Token}.";
            End(why);
            throw new FenceLostException(why);
        }
        // The lock can have been released or lost during the query.
        ThrowIfLost();
        try
        {
            await write().ConfigureAwait(true);
        }
        catch
        {
            // The stored state is now unknown, so deactivate and let the next activation read it.
            End($"The state of {_name()} could not be written.");
            throw;
        }
    }

    public void ThrowIfLost()
    {
        if (!Lock.IsHeld)
            throw new FenceLostException($"The activation with token {Token} has ended or is ending, and no longer holds the lock {Lock.Name}.");
    }

    private async Task<LockHandle> AcquireAsync(CoordinatorClient client, string name, CancellationToken cancellationToken)
    {
        IGrainContext context = _grain.GrainContext;
        string serviceId = context.ActivationServices.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        AcquireOptions options = new() { Wait = _timeout(), Label = GrainLockLabel.Of(context.Address, serviceId) };
        try
        {
            return await client.Locks.AcquireAsync(name, options, cancellationToken).ConfigureAwait(true);
        }
        catch (LockNotAcquiredException e) when (GrainLockLabel.ExplainConflict(e.Description, serviceId) is { } conflict)
        {
            throw new LockNotAcquiredException(e.Name, $"{e.Message} {conflict}", e.Description);
        }
    }

    private void End(string why) =>
        _grain.GrainContext.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationRequested, why));

    /// <summary>Ensures that each state is current, and that a write cannot replace data that was not read.</summary>
    private async Task CheckStatesAsync(CancellationToken cancellationToken)
    {
        foreach (IStorage storage in FindStates())
        {
            // A migrated state was read under the previous activation's lock, and another activation might have written
            // since that lock was released.
            if (_hasMigrated)
                await storage.ReadStateAsync(cancellationToken).ConfigureAwait(true);
            Type? typed = storage.GetType().GetInterface(typeof(IStorage<>).Name);
            if (typed?.GetProperty(nameof(IStorage<>.State))!.GetValue(storage) is IFencedState state && storage.RecordExists)
                FencedStateReadabilityCheck.Check(state, Token, _name(), _grain.GrainContext.ActivationServices.GetRequiredService<ILogger<FencedGrain>>());
        }
    }

    private IEnumerable<IStorage> FindStates()
    {
        for (Type type = _grain.GetType(); type != typeof(Grain); type = type.BaseType!)
        {
            foreach (FieldInfo field in type.GetFields(
                BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly))
            {
                if (field.GetValue(_grain) is IStorage state)
                    yield return state;
            }
        }
    }
}
