using Coordinator.Client;
using Coordinator.GrainApi;
using Coordinator.Tests.Orleans;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Tests.Guarantees.Callers;

/// <summary>Takes locks with the extension methods of the lock grain. A call filter injects the failures.</summary>
internal sealed class GrainCaller(IGrainFactory grains, TimeSpan ttl) : ILockCaller
{
    /// <summary>Completes with whether the withheld responses are discarded.</summary>
    private volatile TaskCompletionSource<bool>? _held;
    private volatile bool _isDead;

    public async Task<CallerGrant?> TryAcquireAsync(string name, TimeSpan wait, CancellationToken cancellationToken = default)
    {
        ILockGrain grain = grains.GetGrain<ILockGrain>(name);
        return await GrainCallFaults.InjectAsync(RelayAsync, () => grain.TryAcquireAsync(ttl, wait, cancellationToken)) is { } grant
            ? new(grant.FencingToken, () => grain.ReleaseAsync(grant, CancellationToken.None))
            : null;
    }

    public bool IsOutage(Exception exception) => exception is CoordinatorGrainException { Code: ErrorCodes.OutcomeUnknown };

    public void HoldResponses() => _held = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void ResumeResponses(bool discardsHeld) => Interlocked.Exchange(ref _held, null)?.SetResult(discardsHeld);

    public Task KillAsync()
    {
        _isDead = true;
        return Task.CompletedTask;
    }

    public ValueTask DisposeAsync() => new(KillAsync());

    private async Task RelayAsync(IOutgoingGrainCallContext call)
    {
        ObjectDisposedException.ThrowIf(_isDead, this);
        await call.Invoke();
        if (_held is { } held && await held.Task)
            throw new SiloUnavailableException();
    }
}
