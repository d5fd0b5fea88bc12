using System.Diagnostics;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Storage.Equivalence;

/// <summary>Specifies which traffic a client's proxy delays.</summary>
internal enum Held
{
    Nothing,
    Requests,
    Responses,
}

/// <summary>
/// One silo's connection to the database, through its own proxy. A script step delays or cuts only connections that
/// were open and responsive before the step.
/// </summary>
internal sealed class ScriptClient(string name, PeerDatabase database, PostgresProxy proxy)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);
    private static readonly PeerKey Nobody = new(int.MaxValue, new PeerId(1));

    // The maximum number of idle connections that a script's client has. The pool hands them out in rotation, so this
    // many probes reach all of them.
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
    /// Cuts the client side of the connections. PostgreSQL continues to execute what it has received, and delayed
    /// requests can still be delivered to it.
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

    /// <summary>Makes a broken writer connection fail, so that the next write does not use it.</summary>
    public Task DropWriterAsync() => WriteToMissingPeerAsync();

    /// <summary>Delivers the requests that the proxy has delayed, and waits for PostgreSQL's response.</summary>
    public async Task LandAsync()
    {
        long responded = proxy.CompletedBytes;
        proxy.Release();
        await UntilAsync(() => proxy.CompletedBytes > responded);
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
            _reads = await database.ReadEpochsAsync() is not null;
        }
    }

    /// <summary>
    /// Ensures that the pool's connections work. It probes on every call, because an idle connection may have been
    /// killed or taken by the writer.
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
    public async Task<T> PendingAsync<T>(bool isExecuted, Func<Task<T>> ask)
    {
        Func<Task> arrived = Hold(isExecuted ? Held.Responses : Held.Requests);
        Task<T> response = ask();
        await arrived();
        Break();
        return await response;
    }

    /// <summary>Makes the proxy start delaying the given traffic.</summary>
    /// <returns>A function that waits until the proxy has delayed some traffic.</returns>
    public Func<Task> Hold(Held held)
    {
        Func<Task> arrives = Arrival(held);
        if (held == Held.Requests)
        {
            proxy.HoldRequests();
        }
        else if (held == Held.Responses)
        {
            proxy.HoldResponses();
        }

        return arrives;
    }

    /// <summary>
    /// Sends writes in one statement, and returns when the proxy has delayed the traffic that <paramref name="held"/>
    /// selects.
    /// </summary>
    public async Task<Task<WriteOutcome>[]> SendAsync(Sending sending, Held held)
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
        Func<Task> gathering = Hold(Held.Responses);
        Task<WriteOutcome> first = WriteToMissingPeerAsync();
        await gathering();
        Func<Task> next = held == Held.Responses ? Arrival(held) : Hold(held);
        Task<WriteOutcome>[] writes = [.. sending.Writes.Select(database.WriteAsync)];
        if (held == Held.Nothing)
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

    private Func<Task> Arrival(Held held)
    {
        long requested = proxy.RequestedBytes;
        long responded = proxy.CompletedBytes;
        return held switch
        {
            Held.Requests => () => UntilAsync(() => proxy.RequestedBytes > requested),
            Held.Responses => () => UntilAsync(() => proxy.CompletedBytes > responded),
            _ => () => Task.CompletedTask,
        };
    }

    /// <summary>Waits for a condition, and fails the test on timeout.</summary>
    public static async Task UntilAsync(Func<Task<bool>> condition)
    {
        long started = Stopwatch.GetTimestamp();
        while (!await condition())
        {
            Assert.True(Stopwatch.GetElapsedTime(started) < WaitTimeout, $"The condition was not met within {WaitTimeout}.");
            await Task.Delay(1);
        }
    }

    private static Task UntilAsync(Func<bool> condition) => UntilAsync(() => Task.FromResult(condition()));

    private Task<WriteOutcome> WriteToMissingPeerAsync() => database.WriteAsync(
        new PeerWrite { Key = Nobody, Epoch = 1, WriteSeq = 1, HardState = default });
}
