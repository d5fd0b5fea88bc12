using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>
/// Signals when the silo begins to stop. The signal comes later than the application's shutdown signal, so that
/// services that stop before the silo can still release their locks and report their results.
/// </summary>
internal sealed class SiloStoppingSignal : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly CancellationTokenSource _begun = new();

    public SiloStoppingSignal() => Token = _begun.Token;

    public CancellationToken Token { get; }

    // Signal before grains are deactivated, because the silo waits for their pending calls.
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(SiloStoppingSignal), ServiceLifecycleStage.Active, _ => Task.CompletedTask, _ => BeginAsync());

    public Task BeginAsync() => _begun.CancelAsync();

    // A host that failed to start is disposed without being stopped.
    public void Dispose()
    {
        if (!Token.IsCancellationRequested)
            _begun.Cancel();
        _begun.Dispose();
    }
}
