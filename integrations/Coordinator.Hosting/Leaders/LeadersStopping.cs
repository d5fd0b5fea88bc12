namespace Coordinator.Hosting;

/// <summary>
/// Notifies all leader services at once that the host is stopping. When a host is stopped through <c>StopAsync</c>, it
/// stops its services one at a time and notifies the application only after all of them have ended.
/// </summary>
internal sealed class LeadersStopping : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();

    public CancellationToken Token => _stopping.Token;

    public void Begin() => _stopping.Cancel();

    public void Dispose() => _stopping.Dispose();
}
