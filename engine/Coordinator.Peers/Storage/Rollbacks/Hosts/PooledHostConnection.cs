using Coordinator.Grains.Storage;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>Renews a silo's host record on the connections that its peers share.</summary>
internal sealed class PooledHostConnection(DatabaseConnectionPool connections) : IHostConnection
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public DatabaseRoute Route => connections.Route;

    public T Run<T>(Func<NpgsqlConnection, Task<T>> command)
    {
        using CancellationTokenSource timeout = new(Timeout);
        try
        {
            return connections.UseAsync(command, timeout.Token).GetAwaiter().GetResult();
        }
        catch (DatabaseRefusedException e) when (e.Rejections is null)
        {
            // The connection leads to a database that has become read-only. A silo without peers would keep it.
            connections.Discard();
            throw;
        }
    }
}
