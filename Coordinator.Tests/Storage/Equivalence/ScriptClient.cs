using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Storage.Equivalence;

/// <summary>Specifies which traffic a client's proxy delays.</summary>
internal enum DelayedTraffic
{
    Nothing,
    Requests,
    Responses,
}

/// <summary>
/// One silo's connection to the database in a storage test script. The connection passes through its own proxy. A
/// script step delays or closes a connection only if the connection was open and responsive before the step.
/// </summary>
internal sealed class ScriptClient(string name, PeerDatabase database, PostgresProxy proxy)
{
    private static readonly PeerKey Nobody = new(int.MaxValue, new PeerId(1));

    // The maximum number of idle connections in the client's connection pool. The pool uses its connections in
    // rotation, so the same number of probe requests tests every connection.
    private const int MaxIdle = 3;

    private bool _writes;
    private bool _reads;

    public string Name => name;

    public PeerDatabase Database => database;

    /// <summary>Closes all open connections and discards the traffic that the proxy has delayed.</summary>
    public void Break()
    {
        proxy.CutClients();
        Forget();
    }

    /// <summary>
    /// Closes the client side of the connections. PostgreSQL continues to execute the statements that it has received,
    /// and the proxy can still deliver delayed requests to PostgreSQL.
    /// </summary>
    public void Abandon()
    {
        proxy.CutClients();
        _writes = _reads = false;
    }

    /// <summary>Closes the server side of abandoned connections.</summary>
    public void Forget()
    {
        proxy.DiscardCut();
        _writes = _reads = false;
    }

    public void WriterWasLost() => _writes = false;

    /// <summary>
    /// Sends a dummy write to expose a broken writer connection, so that the next real write does not use that
    /// connection.
    /// </summary>
    public Task DropWriterAsync() => WriteToMissingPeerAsync();

    /// <summary>Delivers the requests that the proxy has delayed, and waits for PostgreSQL's response.</summary>
    public async Task LandAsync()
    {
        long responded = proxy.ResponseBytes;
        proxy.Release();
        await UntilAsync(() => proxy.ResponseBytes > responded);
    }

    public async Task ReadyToWriteAsync()
    {
        while (!_writes)
        {
            _writes = await WriteToMissingPeerAsync() == WriteOutcome.Missing;
        }
    }

    public async Task ReadyToReadAsync()
    {
        while (!_reads)
        {
            _reads = await database.ReadEpochAsync(new PeerKey(0, new PeerId(1))) is not null;
        }
    }

    /// <summary>
    /// Ensures that the pooled connections work. The method tests the connections on every call, because an idle
    /// connection might have been killed or taken for use as the writer connection.
    /// </summary>
    public async Task ReadyToTakeAsync()
    {
        for (int responded = 0; responded < MaxIdle;)
        {
            responded = await database.ActivateAsync(Nobody, name, CancellationToken.None) is ActivationResult.Missing
                ? responded + 1
                : 0;
        }
    }

    /// <summary>Sends a request over a connection that breaks before the request or its response arrives.</summary>
    public async Task<T> PendingAsync<T>(bool isExecuted, Func<Task<T>> request)
    {
        Func<Task> arrived = Hold(isExecuted ? DelayedTraffic.Responses : DelayedTraffic.Requests);
        Task<T> response = request();
        await arrived();
        Break();
        return await response;
    }

    /// <summary>Makes the proxy start delaying the given traffic.</summary>
    /// <returns>A function that waits until the proxy has delayed some traffic.</returns>
    public Func<Task> Hold(DelayedTraffic held)
    {
        Func<Task> arrives = Arrival(held);
        if (held == DelayedTraffic.Requests)
        {
            proxy.HoldRequests();
        }
        else if (held == DelayedTraffic.Responses)
        {
            proxy.HoldResponses();
        }

        return arrives;
    }

    /// <summary>
    /// Sends writes in one statement, and returns when the proxy has delayed the traffic that <paramref name="held"/>
    /// selects.
    /// </summary>
    public async Task<Task<WriteOutcome>[]> SendAsync(ScriptWrites sending, DelayedTraffic held)
    {
        await ReadyToWriteAsync();
        if (sending.Writes.Count == 1)
        {
            Func<Task> arrived = Hold(held);
            Task<WriteOutcome>[] write = [database.WriteAsync(sending.Writes[0])];
            await arrived();
            return write;
        }

        // Writes that arrive while a statement is in flight are batched into the next statement.
        Func<Task> gathering = Hold(DelayedTraffic.Responses);
        Task<WriteOutcome> first = WriteToMissingPeerAsync();
        await gathering();
        Func<Task> next = held == DelayedTraffic.Responses ? Arrival(held) : Hold(held);
        Task<WriteOutcome>[] writes = [.. sending.Writes.Select(database.WriteAsync)];
        if (held == DelayedTraffic.Nothing)
        {
            proxy.ReleaseResponses();
        }
        else
        {
            proxy.PassHeldResponses();
        }

        await first;
        await next();
        return writes;
    }

    private Func<Task> Arrival(DelayedTraffic held)
    {
        long requested = proxy.RequestedBytes;
        long responded = proxy.ResponseBytes;
        return held switch
        {
            DelayedTraffic.Requests => () => UntilAsync(() => proxy.RequestedBytes > requested),
            DelayedTraffic.Responses => () => UntilAsync(() => proxy.ResponseBytes > responded),
            _ => () => Task.CompletedTask,
        };
    }

    private Task<WriteOutcome> WriteToMissingPeerAsync()
    {
        // Like a peer's loop, the client registers before its first write.
        database.AddRunningPeer(this);
        return database.WriteAsync(new PeerWrite { Key = Nobody, Epoch = 1, WriteSeq = 1, HardState = default });
    }
}
