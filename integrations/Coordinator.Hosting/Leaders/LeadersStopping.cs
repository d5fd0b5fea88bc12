namespace Coordinator.Hosting;

/// <summary>
/// Notifies all leader services at once that the host is stopping. This is needed because a host that is stopped
/// through <c>StopAsync</c> stops its services one at a time, and notifies the application only after all of them have
/// ended.
/// </summary>
internal sealed class LeadersStopping : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();

    public CancellationToken Token => _stopping.Token;

    public void Begin() => _stopping.Cancel();

    public void Dispose() => _stopping.Dispose();
}
