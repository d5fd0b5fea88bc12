namespace Coordinator.Server.Orleans;

/// <summary>
/// Signals when the silo begins to stop. The signal comes later than the application's shutdown signal, so that
/// services that stop before the silo can still release their locks and report their results.
/// </summary>
internal sealed class SiloStoppingSignal : IDisposable
{
    private readonly CancellationTokenSource _begun = new();

    public SiloStoppingSignal() => Token = _begun.Token;

    public CancellationToken Token { get; }

    public Task BeginAsync() => _begun.CancelAsync();

    // A host that failed to start is disposed without being stopped.
    public void Dispose()
    {
        if (!Token.IsCancellationRequested)
            _begun.Cancel();
        _begun.Dispose();
    }
}
