using System.Net;
using Coordinator.Tests.Links;

namespace Coordinator.Tests.Guarantees.Callers;

/// <summary>A caller whose failures are injected by a TCP relay in front of the server.</summary>
internal abstract class RelayedCaller(IPEndPoint server) : ILockCaller
{
    private readonly LinkRelay _relay = new(keepsWhatIsSaid: false) { Target = server };

    protected string Url => $"http://127.0.0.1:{_relay.Address.Port}";

    public abstract Task<CallerGrant?> TryAcquireAsync(string name, TimeSpan wait, CancellationToken cancellationToken = default);

    public abstract bool IsOutage(Exception exception);

    public void HoldResponses() => _relay.StopResponding(fromDialer: false);

    public void ResumeResponses(bool discardsHeld)
    {
        if (discardsHeld)
            _relay.Cut();
        _relay.Speak();
    }

    public Task KillAsync()
    {
        _relay.Target = null;
        _relay.Cut();
        return Task.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        _relay.Target = server;
        _relay.Speak();
        await CloseAsync();
        await _relay.DisposeAsync();
    }

    protected abstract ValueTask CloseAsync();
}
