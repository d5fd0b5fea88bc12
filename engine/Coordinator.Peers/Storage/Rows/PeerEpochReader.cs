using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Health;
using Coordinator.Peers.Threads;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Peers.Storage.Rows;

/// <summary>Reads the epochs of peers with one query for all waiting callers (safety rule 6).</summary>
/// <remarks>
/// Invariant: each result comes from a SELECT that started after the request. A caller that arrives during a query
/// waits for the next one.
/// </remarks>
internal sealed class PeerEpochReader : IAsyncDisposable
{
    // A missing peer still yields a row, so that a standby is never mistaken for a primary that lacks the peer.
    // Unlike in FROM, unnest in a select list needs no temporary store.
    private static readonly string Sql =
        $"""
        SELECT w.group_id, w.peer_id, ({PeerRowLookup.Sql("p.epoch", "w.group_id", "w.peer_id")}),
            current_setting('transaction_read_only')::boolean, {PostgresSessionConfigurator.ServerStart}
        FROM (SELECT unnest($1::int[]) AS group_id, unnest($2::bigint[]) AS peer_id) AS w
        """;

    private readonly DatabaseConnectionPool _connections;
    private readonly ILogger _log;
    private readonly WorkQueue<PendingRead> _waiting;
    private readonly ReadOnlyDatabaseDetector _readOnlyCheck;
    private volatile NpgsqlCommand? _command;
    private int _generation;
    private bool _mightBeLost;

    public PeerEpochReader(DatabaseConnectionPool connections, PeerThreads threads, ILogger log)
    {
        _connections = connections;
        _log = log;
        _readOnlyCheck = new ReadOnlyDatabaseDetector(connections);
        _waiting = new WorkQueue<PendingRead>(threads, ReadForWaiting);
    }

    /// <param name="key">The peer that the result must include.</param>
    public Task<EpochReading?> ReadAsync(PeerKey key, Action<EpochReading?>? ended)
    {
        var pending = new PendingRead(key, ended);
        if (!_waiting.TryAdd(pending))
            pending.Complete(null);
        return pending.Reading;
    }

    /// <summary>Starts opening the connection, unless it is open. A failure is logged like that of any read.</summary>
    public void Connect(PeerKey key)
    {
        if (_command is null)
            _waiting.TryAdd(new PendingRead(key, ended: null));
    }

    /// <summary>Makes the next read replace the connection if it was lost while it was idle.</summary>
    public void DropLostConnection() => Volatile.Write(ref _mightBeLost, true);

    public async ValueTask DisposeAsync()
    {
        await _waiting.CloseAsync();
        Drop();
    }

    private void ReadForWaiting()
    {
        List<PendingRead> served = [];
        while (_waiting.TryTake(out PendingRead? pending))
            served.Add(pending);
        EpochReading? reading = TryRead([.. served.Select(read => read.Key).Distinct()]);
        foreach (PendingRead pending in served)
            pending.Complete(reading);
    }

    private EpochReading? TryRead(PeerKey[] keys)
    {
        long startedAt = _connections.Time.GetTimestamp();
        try
        {
            if (_connections.Rejections is { Count: > 0 } rejections)
            {
                throw DatabaseConnectionPool.Rejected(rejections);
            }

            if (_connections.Generation is var generation && generation != _generation)
            {
                _generation = generation;
                Drop();
            }

            if (Interlocked.Exchange(ref _mightBeLost, false) && _command?.Connection is { } idle && _connections.RetireIfLost(idle))
                Drop();

            NpgsqlCommand command = _command ??= NpgsqlBlockingIoExtensions.Open(PrepareAsync);
            ((NpgsqlParameter<int[]>)command.Parameters[0]).TypedValue = Array.ConvertAll(keys, key => key.Group);
            ((NpgsqlParameter<long[]>)command.Parameters[1]).TypedValue = Array.ConvertAll(keys, key => key.Peer.Value);
            _readOnlyCheck.RunIfDue(command.Connection!, _connections.Reads.Current);
            startedAt = _connections.Time.GetTimestamp();
            EpochReading? reading = CommandTimeoutWatchdog.Run(command.Connection!, () => Select(command), _connections.Reads.Current, _connections.Time);
            _connections.Reads.Record(startedAt);
            _connections.Outage.End(_log);
            return reading;
        }
        catch (Exception e)
        {
            // After any error, return no result and use a new connection for the next request.
            if (e is TimeoutException)
                _connections.Reads.Record(startedAt);

            _connections.CloseAfterTimeout(e);
            if (_connections.Outage.ShouldLogFailure(_log, e, nameof(StorageLogMessages.EpochsNotRead)))
                StorageLogMessages.EpochsNotRead(_log, e.Message);

            Drop();
            return null;
        }
    }

    private async Task<NpgsqlCommand> PrepareAsync()
    {
        NpgsqlConnection connection = await _connections.OpenAsync(CancellationToken.None);
        var command = new NpgsqlCommand(Sql, connection);
        command.Add<int[]>([]).Add<long[]>([]);
        try
        {
            if (connection.IsDirect())
            {
                await CommandTimeoutWatchdog.RunAsync(
                    connection,
                    async () =>
                    {
                        await command.PrepareAsync();
                        return true;
                    },
                    _connections.Reads.Current,
                    _connections.Time);
            }

            NpgsqlBlockingIoExtensions.Begin(connection);
            return command;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    // Reads the epochs, but rejects the result if it comes from a standby or a read-only database. Such a database
    // might lag behind the writable database, so its epochs might be outdated.
    private EpochReading? Select(NpgsqlCommand command)
    {
        var epochs = new Dictionary<PeerKey, long>();
        using NpgsqlDataReader reader = command.ExecuteReader();
        bool primary = true;
        long serverStart = 0;
        while (reader.Read())
        {
            primary &= !reader.GetBoolean(3);
            serverStart = reader.GetInt64(4);
            if (!reader.IsDBNull(2))
                epochs.Add(new PeerKey(reader.GetInt32(0), new PeerId(reader.GetInt64(1))), reader.GetInt64(2));
        }

        if (!primary)
        {
            _connections.Discard();
            return null;
        }

        return new EpochReading(epochs) { ServerStart = serverStart };
    }

    private void Drop()
    {
        if (_command is { Connection: { } connection })
        {
            _command = null;
            try
            {
                NpgsqlBlockingIoExtensions.Close(connection);
            }
            catch (Exception e)
            {
                StorageLogMessages.ConnectionNotClosed(_log, e);
            }
        }
    }

    private sealed class PendingRead(PeerKey key, Action<EpochReading?>? ended)
    {
        private readonly TaskCompletionSource<EpochReading?> _reading = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public PeerKey Key => key;

        public Task<EpochReading?> Reading => _reading.Task;

        public void Complete(EpochReading? reading)
        {
            ended?.Invoke(reading);
            _reading.SetResult(reading);
        }
    }
}
