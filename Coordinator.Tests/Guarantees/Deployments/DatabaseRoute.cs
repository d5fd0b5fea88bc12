using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>The network path from one process to a shared database, which can fail on its own.</summary>
internal sealed class DatabaseRoute(PostgresServer server, string database) : IAsyncDisposable
{
    private readonly int _port = FreePort.Find();
    private PostgresProxy? _proxy;

    public string ConnectionString => server.ConnectionString(database, "127.0.0.1", _port);

    public void Open() => _proxy ??= new PostgresProxy(server.SocketPath, _port);

    public async Task CutAsync() => await DisposeAsync();

    public async ValueTask DisposeAsync()
    {
        if (_proxy is not null)
            await _proxy.DisposeAsync();
        _proxy = null;
    }
}
