using Orleans;
using Orleans.Runtime;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// Tells when the silo begins to stop, which is not when the application does: services that end before the silo still give back what they hold,
/// and say how their work has ended.
/// </summary>
internal sealed class SiloEnding : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly CancellationTokenSource _begun = new();

    public SiloEnding() => Token = _begun.Token;

    public CancellationToken Token { get; }

    // Before grains are ended: the silo waits for their open calls.
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(SiloEnding), ServiceLifecycleStage.Active, _ => Task.CompletedTask, _ => BeginAsync());

    public Task BeginAsync() => _begun.CancelAsync();

    public void Dispose() => _begun.Dispose();
}
