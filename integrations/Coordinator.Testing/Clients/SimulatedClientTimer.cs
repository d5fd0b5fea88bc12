namespace Coordinator.Testing.Clients;

/// <summary>
/// A timer on a simulated client machine. If it becomes due while the machine is paused, it fires once when the pause
/// ends.
/// </summary>
/// <param name="isClients">Whether the timer belongs to the Coordinator client instead of application code.</param>
internal sealed class SimulatedClientTimer(SimulatedClientPlatform platform, bool isClients, Action callback) : ITimer
{
    private ITimer _inner = null!;

    public bool IsClients => isClients;

    public void Begin(ITimer inner) => _inner = inner;

    public void Fire()
    {
        if (!platform.IsLate(this))
            callback();
    }

    public bool Change(TimeSpan dueTime, TimeSpan period)
    {
        platform.Forget(this);
        return _inner.Change(dueTime, period);
    }

    public void Dispose()
    {
        platform.Forget(this);
        _inner.Dispose();
    }

    public ValueTask DisposeAsync()
    {
        Dispose();
        return ValueTask.CompletedTask;
    }
}
