using System.Collections.Concurrent;
using System.Threading.Channels;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Writes of all peers of a database, gathered: what waits while one statement is on its way goes into the next.
/// Invariant: at most one write in flight for each peer, and every write gets exactly one outcome.
/// </summary>
internal sealed class SharedWriter : IAsyncDisposable
{
    /// <summary>Of the log that a leader's snapshot replaces: as a leader the peer may have kept as much for others.</summary>
    private const long ReplacedBytesMax = 1L << 30;

    private readonly DatabaseConnections _connections;
    private readonly PeerDatabaseOptions _options;
    private readonly ILogger _log;
    private readonly ConcurrentDictionary<PeerKey, bool> _inFlight = new();
    private readonly Channel<PendingWrite> _waiting =
        Channel.CreateUnbounded<PendingWrite>(new UnboundedChannelOptions { SingleReader = true });

    private readonly Dictionary<PeerKey, (long Epoch, int Generation)> _activations = [];
    private readonly ReadOnlyCheck _readOnlyCheck;
    private readonly Task _loop;
    private WriteStatement? _statement;
    private int _generation;

    public SharedWriter(DatabaseConnections connections, PeerDatabaseOptions options, ILogger log)
    {
        _connections = connections;
        _options = options;
        _log = log;
        _readOnlyCheck = new ReadOnlyCheck(connections);
        _loop = Task.Run(RunAsync);
    }

    public Task<WriteOutcome> WriteAsync(PeerWrite write)
    {
        WriteRules.Validate(write);
        if (!_inFlight.TryAdd(write.Key, true))
        {
            throw new InvalidOperationException($"Peer {write.Key} has a write in flight already (rule 3).");
        }

        var pending = new PendingWrite(write);
        if (!_waiting.Writer.TryWrite(pending))
        {
            Complete(pending, WriteOutcome.Failed);
        }

        return pending.Outcome;
    }

    public async ValueTask DisposeAsync()
    {
        _waiting.Writer.TryComplete();
        await _loop;
        await DropStatementAsync();
    }

    private async Task RunAsync()
    {
        while (await _waiting.Reader.WaitToReadAsync())
        {
            // Peers that the same event woke and that are ready to run join this statement; it costs a lone one
            // nothing.
            await Task.Yield();
            List<PendingWrite> gathered = Gather();
            WriteOutcome[] outcomes = await WriteAsync([.. gathered.Select(p => p.Write)]);
            for (int i = 0; i < gathered.Count; i++)
            {
                Complete(gathered[i], outcomes[i]);
            }
        }
    }

    private List<PendingWrite> Gather()
    {
        var gathered = new List<PendingWrite>();
        long rows = 0;
        long bytes = 0;
        while (_waiting.Reader.TryPeek(out PendingWrite? next))
        {
            rows += next.Write.Entries.Count;
            bytes += WriteBatch.BytesOf(next.Write);
            if (gathered.Count > 0 && (rows > _options.StatementRowsMax || bytes > _options.StatementBytesMax))
            {
                break;
            }

            _waiting.Reader.TryRead(out _);
            gathered.Add(next);
        }

        return gathered;
    }

    private void Complete(PendingWrite pending, WriteOutcome outcome)
    {
        if (outcome is WriteOutcome.Fenced or WriteOutcome.Busy or WriteOutcome.Missing)
        {
            StorageLog.WriteDidNotMatch(_log, pending.Write.Key, pending.Write.Epoch, pending.Write.WriteSeq, outcome);
        }

        // Free for the next write before its maker hears of this one.
        _inFlight.TryRemove(pending.Write.Key, out _);
        pending.Complete(outcome);
    }

    private async Task<WriteOutcome[]> WriteAsync(IReadOnlyList<PeerWrite> writes)
    {
        try
        {
            // A server that the last check refused gets nothing more, not even over the connection that is open.
            if (_connections.Refusals is { Count: > 0 } refusals)
            {
                throw DatabaseConnections.Refused(refusals);
            }

            await PrepareAsync(writes);
        }
        catch (Exception e)
        {
            // Nothing was sent, whatever it was.
            StorageLog.WritesNotSent(_log, writes.Count, e);
            return All(writes, WriteOutcome.Failed);
        }

        try
        {
            return await _statement!.ExecuteAsync(writes, TimeoutOf(writes), _connections.Time);
        }
        catch (Exception e)
        {
            // Once sent, everything but the server's word that it rolled back leaves the outcome open.
            await DropStatementAsync();
            WriteOutcome outcome = IsRolledBack(e) ? WriteOutcome.Failed : WriteOutcome.Unknown;
            StorageLog.WritesLost(_log, writes.Count, outcome, e);
            return All(writes, outcome);
        }
    }

    private async ValueTask PrepareAsync(IReadOnlyList<PeerWrite> writes)
    {
        int generation = _connections.Generation;
        RequireReactivation(writes, generation);
        try
        {
            if (_statement is { } prepared && (generation != _generation || await prepared.IsOutdatedAsync(writes, _connections)))
                await DropStatementAsync();
            _generation = generation;
            _statement ??= await WriteStatement.PrepareAsync(_connections);
            await _readOnlyCheck.RunIfDueAsync(_statement.Connection);
        }
        catch
        {
            await DropStatementAsync();
            throw;
        }
    }

    /// <summary>
    /// Fails the writes of an activation whose connection was retired, as a broken connection would. The peer then
    /// reactivates and records the identity of the database that it reaches now. Otherwise, the next process would treat a
    /// lossless switchover as data loss.
    /// </summary>
    private void RequireReactivation(IReadOnlyList<PeerWrite> writes, int generation)
    {
        foreach (PeerWrite write in writes)
        {
            if (!_activations.TryGetValue(write.Key, out (long Epoch, int Generation) last) || last.Epoch != write.Epoch)
                _activations[write.Key] = (write.Epoch, generation);
            else if (last.Generation != generation)
                throw new DatabaseRefusedException($"The database became read-only after peer {write.Key} was activated.");
        }
    }

    /// <summary>A follower that catches up stores much at once, and tries again what was cut off.</summary>
    private TimeSpan TimeoutOf(IReadOnlyList<PeerWrite> writes) => _options.WriteTimeout + DatabaseConnections.TimeFor(
        writes.Sum(write => WriteBatch.BytesOf(write) + (write.ReplaceLog ? ReplacedBytesMax : 0)));

    // An error ends the statement, and with it the implicit transaction; FATAL and PANIC end the session, at any
    // moment of the commit (57P01, 57P02), and 40003 says itself that it does not know.
    private static bool IsRolledBack(Exception e) =>
        e is PostgresException
        {
            InvariantSeverity: "ERROR",
            SqlState: not PostgresErrorCodes.StatementCompletionUnknown,
        };

    private async Task DropStatementAsync()
    {
        if (_statement is { } statement)
        {
            _statement = null;
            try
            {
                await statement.DisposeAsync();
            }
            catch (Exception e)
            {
                StorageLog.ConnectionNotClosed(_log, e);
            }
        }
    }

    private static WriteOutcome[] All(IReadOnlyList<PeerWrite> writes, WriteOutcome outcome)
    {
        var outcomes = new WriteOutcome[writes.Count];
        Array.Fill(outcomes, outcome);
        return outcomes;
    }

    private sealed class PendingWrite(PeerWrite write)
    {
        private readonly TaskCompletionSource<WriteOutcome> _outcome =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        public PeerWrite Write { get; } = write;

        public Task<WriteOutcome> Outcome => _outcome.Task;

        public void Complete(WriteOutcome outcome) => _outcome.SetResult(outcome);
    }
}
