using System.Net;
using System.Net.Sockets;

namespace Coordinator.Tests.Postgres;

/// <summary>A local port on which every attempt to connect to PostgreSQL waits for its timeout.</summary>
internal sealed class UnresponsiveHost : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);

    public UnresponsiveHost() => _listener.Start();

    public override string ToString() => $"{_listener.LocalEndpoint}";

    public void Dispose() => _listener.Dispose();
}
