using System.Threading.Channels;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// A table beside the grain directory in which all silos record how far the storage of their peers has come (rule 4).
/// Thread-safe. Invariants: a row never goes back, however late a write arrives (<see cref="WitnessStatements"/>); it
/// vouches only for storage on another server, since both would go back together on its own (but see <see cref="RenewableWitness"/>); writes that wait while a
/// statement runs go into the next one, so a silo takes two connections however many peers it has.
/// </summary>
internal sealed class WitnessTable : IAsyncDisposable
{
    /// <summary>Rows of one statement.</summary>
    private const int RowsMax = 1024;

    /// <summary>After each statement: a silo whose peers are all busy writes in few large ones, not in many small ones.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly DatabaseConnections _connections;
    private readonly bool _isOfItsOwnServer;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _reading = new(1);
    private readonly Channel<Noted> _waiting =
        Channel.CreateUnbounded<Noted>(new UnboundedChannelOptions { SingleReader = true });

    private readonly Task _writing;
    private bool _toldOfServer;

    /// <param name="connectionString">Of the grain directory's database, in which the tables are installed.</param>
    /// <exception cref="DatabaseRefusedException">It can't be one.</exception>
    public WitnessTable(string connectionString, TimeProvider time, ILogger log)
        : this(new PeerDatabaseOptions { ConnectionString = connectionString }, isOfItsOwnServer: false, time, log)
    {
    }

    /// <param name="isOfItsOwnServer">Rows tell of peers in this very database: they keep its moment, and whoever reads them knows what that means.</param>
    public WitnessTable(PeerDatabaseOptions database, bool isOfItsOwnServer, TimeProvider time, ILogger log)
    {
        _connections = new DatabaseConnections(database, time);
        _isOfItsOwnServer = isOfItsOwnServer;
        _time = time;
        _log = log;
        _writing = Task.Run(WriteAllAsync);
    }

    public IWitness Of(PeerKey key, Guid storageId) => new TableWitness(this, key, storageId);

    /// <summary>Null: there is no row.</summary>
    /// <exception cref="CorruptRowException">
    /// It is damaged. It is gone then: what is written next has nothing that it could be compared with.
    /// </exception>
    public async Task<StorageWitness?> ReadAsync(PeerKey key, Guid storageId, CancellationToken cancellationToken)
    {
        try
        {
            return await AskAsync(
                async connection =>
                {
                    long server = await SystemOfAsync(connection);
                    StorageWitness? stored = await WitnessStatements.ReadAsync(connection, key, storageId);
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

    /// <summary>Whether peers of any storage have promised something.</summary>
    public Task<bool> KnowPromisesAsync(CancellationToken cancellationToken) =>
        AskAsync(WitnessStatements.HavePromisesAsync, cancellationToken);

    /// <summary>Until the row holds it, or something that it doesn't cover.</summary>
    /// <returns>What the row holds.</returns>
    public async Task<StorageMark> WriteAsync(PeerKey key, StorageWitness witness, CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopping.Token);
        var noted = new Noted(key, witness);
        _waiting.Writer.TryWrite(noted);
        return await noted.Held.Task.WaitAsync(either.Token);
    }

    public Task DeleteAsync(PeerKey key, Guid storageId, CancellationToken cancellationToken) =>
        AskAsync(connection => WitnessStatements.DeleteAsync(connection, key, storageId), cancellationToken);

    /// <summary>Writes that wait are not made any more.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _connections.DisposeAsync();
    }

    /// <summary>Without the moment nothing vouches; what speaks against the storage stays.</summary>
    private StorageWitness ForServer(long server, StorageWitness witness) =>
        witness.Moment.System == server && !_isOfItsOwnServer ? witness with { Moment = default } : witness;

    private async Task WriteAllAsync()
    {
        while (await _waiting.Reader.WaitToReadAsync(_stopping.Token))
        {
            List<Noted> gathered = Gather();
            try
            {
                StorageMark[] held = await UntilAsync(connection => WriteAsync(connection, gathered), _stopping.Token);
                for (int i = 0; i < held.Length; i++)
                    gathered[i].Held.SetResult(held[i]);
            }
            catch (Exception e) when (!_stopping.IsCancellationRequested)
            {
                // No fault of the database: it stops those peers, and no others.
                gathered.ForEach(noted => noted.Held.SetException(e));
            }
            await Task.Delay(Pause, _time, _stopping.Token);
        }
    }

    /// <summary>One of each row, in the order that they came.</summary>
    private List<Noted> Gather()
    {
        List<Noted> gathered = [];
        HashSet<(PeerKey, Guid)> rows = [];
        while (gathered.Count < RowsMax && _waiting.Reader.TryPeek(out Noted? next)
            && rows.Add((next.Key, next.Witness.Mark.StorageId)))
        {
            _waiting.Reader.TryRead(out _);
            gathered.Add(next);
        }
        return gathered;
    }

    private async Task<StorageMark[]> WriteAsync(NpgsqlConnection connection, List<Noted> gathered)
    {
        long server = await SystemOfAsync(connection);
        if (!_toldOfServer && !_isOfItsOwnServer && gathered.Find(one => one.Witness.Moment.System == server) is { } here)
        {
            _toldOfServer = true;
            OrleansLog.WitnessOnSameServer(_log, here.Key.ToString());
        }
        return await WitnessStatements.WriteAsync(connection, [.. gathered.Select(one => (one.Key, ForServer(server, one.Witness)))]);
    }

    /// <summary>Not asked where it doesn't matter: a peer that changes its silo waits for that.</summary>
    private async Task<long> SystemOfAsync(NpgsqlConnection connection) =>
        _isOfItsOwnServer ? 0 : (await ServerHistory.ReadMomentAsync(connection)).System;

    /// <summary>One at a time, apart from writes.</summary>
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

    /// <summary>However long the database is away: an activation must not go on without it, and a peer that runs does.</summary>
    private async Task<T> UntilAsync<T>(Func<NpgsqlConnection, Task<T>> command, CancellationToken cancellationToken)
    {
        ExponentialBackoff backoff = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2));
        while (true)
        {
            try
            {
                return await _connections.UseAsync(
                    async connection =>
                    {
                        // After a switchover, a pooled connection can still lead to the database that the peer has left.
                        if (_isOfItsOwnServer)
                            await _connections.RequireWritableAsync(connection);
                        return await command(connection);
                    },
                    cancellationToken);
            }
            catch (Exception e) when (e is not CorruptRowException && DatabaseConnections.IsFault(e))
            {
                OrleansLog.WitnessWaits(_log, e.Message);
            }
            await Task.Delay(backoff.NextDelay(), _time, cancellationToken);
        }
    }

    /// <summary>What is to be written of a peer, and what its row holds after that.</summary>
    private sealed record Noted(PeerKey Key, StorageWitness Witness)
    {
        public TaskCompletionSource<StorageMark> Held { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
