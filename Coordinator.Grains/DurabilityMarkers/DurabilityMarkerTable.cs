using System.Threading.Channels;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Grains;

/// <summary>
/// The table in which all silos store the durability markers of their peers (safety rule 4). The table is in the grain
/// directory's database. This type is thread-safe.
/// </summary>
/// <remarks>
/// Invariants: the storage position in a row never moves backward, even if a write arrives late (see
/// <see cref="DurabilityMarkerStatements"/>). A marker can prove that a peer's storage is intact only if the marker and
/// the storage are on different PostgreSQL servers. On one server, both would be rolled back together.
/// <see cref="RenewableDurabilityMarker"/> is the exception to this rule. Writes are batched, so a silo uses two
/// connections regardless of how many peers it hosts.
/// </remarks>
internal sealed class DurabilityMarkerTable : IAsyncDisposable
{
    /// <summary>The maximum number of rows per statement.</summary>
    private const int MaxRows = 1024;

    /// <summary>
    /// The delay after each statement, so that a busy silo writes a few large batches instead of many small ones.
    /// </summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly DatabaseConnections _connections;
    private readonly bool _isOnSameServer;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _reading = new(1);
    private readonly Channel<PendingMark> _waiting =
        Channel.CreateUnbounded<PendingMark>(new UnboundedChannelOptions { SingleReader = true });

    private readonly Task _writing;
    private bool _warnedOfSameServer;

    /// <param name="connectionString">
    /// The connection string of the grain directory's database, in which the tables are installed.
    /// </param>
    /// <exception cref="DatabaseRefusedException">The connection string is invalid.</exception>
    public DurabilityMarkerTable(string connectionString, TimeProvider time, ILogger log)
        : this(new PeerDatabaseOptions { ConnectionString = connectionString }, isOnSameServer: false, time, log)
    {
    }

    /// <param name="isOnSameServer">
    /// Whether the peers store their data in the same database as this table. If so, the rows keep the PostgreSQL
    /// server's identity and WAL position, and the caller must interpret those values.
    /// </param>
    public DurabilityMarkerTable(PeerDatabaseOptions database, bool isOnSameServer, TimeProvider time, ILogger log)
    {
        _connections = new DatabaseConnections(database, time);
        _isOnSameServer = isOnSameServer;
        _time = time;
        _log = log;
        _writing = Task.Run(WriteAllAsync);
    }

    /// <summary>The connection pool, which peers in the same database can share while the table is open.</summary>
    public DatabaseConnections Connections => _connections;

    public IDurabilityMarker Of(PeerKey key, Guid storageId) => new TableDurabilityMarker(this, key, storageId);

    /// <summary>
    /// Reads a durability marker, or returns <see langword="null"/> if the table has no row for the marker.
    /// </summary>
    /// <exception cref="CorruptRowException">
    /// The row is corrupt. This method deletes the corrupt row, so that the next write can succeed.
    /// </exception>
    public async Task<StorageWitness?> ReadAsync(PeerKey key, Guid storageId, CancellationToken cancellationToken)
    {
        try
        {
            return await AskAsync(
                async connection =>
                {
                    long server = await SystemOfAsync(connection);
                    StorageWitness? stored = await DurabilityMarkerStatements.ReadAsync(connection, key, storageId);
                    return stored is null ? null : ForServer(server, stored);
                },
                cancellationToken);
        }
        catch (CorruptRowException)
        {
            await DeleteAsync(key, storageId, cancellationToken);
            throw;
        }
    }

    /// <summary>Returns whether any peer has voted or has acknowledged a log entry.</summary>
    public Task<bool> HasPromisesAsync(CancellationToken cancellationToken) =>
        AskAsync(DurabilityMarkerStatements.HavePromisesAsync, cancellationToken);

    /// <summary>
    /// Writes a durability marker and waits for the write to commit. If the row already contains a later storage
    /// position, the row keeps that position.
    /// </summary>
    /// <returns>The storage position that the row now contains.</returns>
    public async Task<StorageMark> WriteAsync(PeerKey key, StorageWitness marker, CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopping.Token);
        var noted = new PendingMark(key, marker);
        _waiting.Writer.TryWrite(noted);
        return await noted.Held.Task.WaitAsync(either.Token);
    }

    public Task DeleteAsync(PeerKey key, Guid storageId, CancellationToken cancellationToken) =>
        AskAsync(connection => DurabilityMarkerStatements.DeleteAsync(connection, key, storageId), cancellationToken);

    /// <summary>Closes the connections. Queued writes are discarded.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _connections.DisposeAsync();
    }

    /// <summary>
    /// Removes the server identity and WAL position from a marker if the peer's data is on the same PostgreSQL server
    /// as this table. Without those values, the marker can still reveal a rollback but cannot prove that no rollback
    /// occurred.
    /// </summary>
    private StorageWitness ForServer(long server, StorageWitness marker) =>
        marker.Moment.System == server && !_isOnSameServer ? marker with { Moment = default } : marker;

    private async Task WriteAllAsync()
    {
        while (await _waiting.Reader.WaitToReadAsync(_stopping.Token))
        {
            List<PendingMark> gathered = Gather();
            try
            {
                StorageMark[] held = await UntilAsync(connection => WriteAsync(connection, gathered), _stopping.Token);
                for (int i = 0; i < held.Length; i++)
                    gathered[i].Held.SetResult(held[i]);
            }
            catch (Exception e) when (!_stopping.IsCancellationRequested)
            {
                // This error is unexpected, because database failures are retried. Fail only the writes in this batch
                // and keep the loop running. The peers that requested those writes will stop.
                gathered.ForEach(noted => noted.Held.SetException(e));
            }
            await Task.Delay(Pause, _time, _stopping.Token);
        }
    }

    /// <summary>Dequeues the next batch in arrival order, with at most one write per row.</summary>
    private List<PendingMark> Gather()
    {
        List<PendingMark> gathered = [];
        HashSet<(PeerKey, Guid)> rows = [];
        while (gathered.Count < MaxRows && _waiting.Reader.TryPeek(out PendingMark? next)
            && rows.Add((next.Key, next.DurabilityMarker.Mark.StorageId)))
        {
            _waiting.Reader.TryRead(out _);
            gathered.Add(next);
        }
        return gathered;
    }

    private async Task<StorageMark[]> WriteAsync(NpgsqlConnection connection, List<PendingMark> gathered)
    {
        long server = await SystemOfAsync(connection);
        if (!_warnedOfSameServer && !_isOnSameServer && gathered.Find(one => one.DurabilityMarker.Moment.System == server) is { } here)
        {
            _warnedOfSameServer = true;
            OrleansLog.WitnessOnSameServer(_log, here.Key.ToString());
        }
        return await DurabilityMarkerStatements.WriteAsync(connection, [.. gathered.Select(one => (one.Key, ForServer(server, one.DurabilityMarker)))]);
    }

    /// <summary>
    /// Returns the PostgreSQL server's system identifier. The query is skipped when the value is not needed, because
    /// the extra query would delay a peer that is moving between silos.
    /// </summary>
    private async Task<long> SystemOfAsync(NpgsqlConnection connection) =>
        _isOnSameServer ? 0 : (await ServerHistory.ReadMomentAsync(connection)).System;

    /// <summary>Runs a command other than a marker write. Such commands run one at a time.</summary>
    private async Task<T> AskAsync<T>(Func<NpgsqlConnection, Task<T>> command, CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopping.Token);
        await _reading.WaitAsync(either.Token);
        try
        {
            return await UntilAsync(command, either.Token);
        }
        finally
        {
            _reading.Release();
        }
    }

    /// <summary>
    /// Retries a command for as long as the database is unavailable. The retries delay a peer that is being activated,
    /// but do not block a peer that is already running.
    /// </summary>
    private async Task<T> UntilAsync<T>(Func<NpgsqlConnection, Task<T>> command, CancellationToken cancellationToken)
    {
        ExponentialBackoff backoff = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2));
        while (true)
        {
            try
            {
                T result = await _connections.UseAsync(
                    async connection =>
                    {
                        // Check that the database is still writable. After a switchover, a pooled connection can still
                        // lead to the old, read-only database.
                        if (_isOnSameServer)
                            await _connections.RequireWritableAsync(connection);
                        return await command(connection);
                    },
                    cancellationToken);
                _connections.Outage.End(_log);
                return result;
            }
            catch (Exception e) when (e is not CorruptRowException && DatabaseConnections.IsFault(e))
            {
                if (!_connections.Outage.Report(_log, e))
                    OrleansLog.WitnessWaits(_log, e.Message);
            }
            await Task.Delay(backoff.NextDelay(), _time, cancellationToken);
        }
    }

    /// <summary>
    /// A queued write of a durability marker. The record's task returns the storage position that the row contains
    /// after the write.
    /// </summary>
    private sealed record PendingMark(PeerKey Key, StorageWitness DurabilityMarker)
    {
        public TaskCompletionSource<StorageMark> Held { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
