using Coordinator.Contracts;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Sends individual session keep-alives over the raw wire protocol. The .NET client is unsuitable here, because it
/// opens one connection per session and schedules keep-alives itself.
/// </summary>
internal static class RawKeepAliveSender
{
    public static async Task<Workload> PrepareAsync(string address, BenchmarkCase row, CancellationToken cancellationToken)
    {
        List<WireConnection> connections = [];
        try
        {
            for (int i = 0; i < row.Connections; i++)
                connections.Add(await WireConnection.OpenAsync(address, cancellationToken));
            WireConnection ConnectionOf(int loop) => connections[loop % connections.Count];
            long[] sessions = await Task.WhenAll(Enumerable.Range(0, row.Loops).Select(loop => ConnectionOf(loop).OpenSessionAsync()))
                .WaitAsync(cancellationToken);
            return new Workload(
                loop => KeepAliveAsync(ConnectionOf(loop), sessions[loop]),
                [new ParallelDisposal(connections), new ParallelDisposal(sessions.Select((id, loop) => new OpenedSession(ConnectionOf(loop), id)))]);
        }
        catch
        {
            await new ParallelDisposal(connections).DisposeAsync();
            throw;
        }
    }

    private static async Task KeepAliveAsync(WireConnection connection, long session)
    {
        ServerFrame response = await connection.RequestAsync(new ClientFrame { KeepAlive = new SessionKeepAlive { SessionId = session } });
        if (response.KeepAlive is not { Error: ErrorCode.Ok })
            throw new InvalidOperationException($"A keep-alive failed: {response}");
    }

    /// <summary>Ends a session on disposal, so that the session does not affect later benchmarks.</summary>
    private sealed class OpenedSession(WireConnection connection, long id) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync() => await connection.RequestAsync(
            new ClientFrame { Command = new Command { SessionId = id, EndSession = new EndSession() } });
    }
}
