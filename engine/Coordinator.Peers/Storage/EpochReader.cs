using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>Reads the epochs of all peers with one query for all waiting callers (safety rule 6).</summary>
/// <remarks>
/// Invariant: each result comes from a SELECT that started after the request. A caller that arrives during a query
/// waits for the next one.
/// </remarks>
internal sealed class EpochReader(DatabaseConnections connections, ILogger log) : IAsyncDisposable
{
    private readonly Lock _gate = new();
    private TaskCompletionSource<EpochReading?>? _next;
    private Task _loop = Task.CompletedTask;
    private readonly ReadOnlyCheck _readOnlyCheck = new(connections);
    private bool _running;
    private bool _disposed;
    private NpgsqlCommand? _command;
    private int _generation;

    public Task<EpochReading?> ReadAsync()
    {
        lock (_gate)
        {
            if (_disposed)
            {
                return Task.FromResult<EpochReading?>(null);
            }

            _next ??= new TaskCompletionSource<EpochReading?>(TaskCreationOptions.RunContinuationsAsynchronously);
            if (!_running)
            {
                _running = true;
                _loop = Task.Run(RunAsync);
            }

            return _next.Task;
        }
    }

    public async ValueTask DisposeAsync()
    {
        Task loop;
        lock (_gate)
        {
            _disposed = true;
            loop = _loop;
        }

        await loop;
        await DropAsync();
    }

    private async Task RunAsync()
    {
        while (TakeWaiting() is { } waiting)
        {
            waiting.SetResult(await TryReadAsync());
        }
    }

    private TaskCompletionSource<EpochReading?>? TakeWaiting()
    {
        lock (_gate)
        {
            TaskCompletionSource<EpochReading?>? waiting = _next;
            _next = null;
            _running = waiting is not null;
            return waiting;
        }
    }

    private async Task<EpochReading?> TryReadAsync()
    {
        try
        {
            if (connections.Rejections is { Count: > 0 } rejections)
            {
                throw DatabaseConnections.Rejected(rejections);
            }

            if (connections.Generation is var generation && generation != _generation)
            {
                _generation = generation;
                await DropAsync();
            }

            _command ??= await PrepareAsync();
            NpgsqlCommand command = _command;
            await _readOnlyCheck.RunIfDueAsync(command.Connection!);
            return await Watchdog.RunAsync(
                command.Connection!, () => SelectAsync(command), connections.WriteTimeout, connections.Time);
        }
        catch (Exception e)
        {
            // After any error, return no result and use a new connection for the next request.
            if (!connections.Outage.Report(log, e))
                StorageLog.EpochsNotRead(log, e.Message);
            await DropAsync();
            return null;
        }
    }

    private async Task<NpgsqlCommand> PrepareAsync()
    {
        NpgsqlConnection connection = await connections.OpenAsync(CancellationToken.None);
        var command = new NpgsqlCommand(
            "SELECT group_id, peer_id, epoch, current_setting('transaction_read_only')::boolean FROM coordinator.peer", connection);
        if (!connection.IsDirect())
            return command;
        try
        {
            await Watchdog.RunAsync(
                connection,
                async () =>
                {
                    await command.PrepareAsync();
                    return true;
                },
                connections.WriteTimeout,
                connections.Time);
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
    private async Task<EpochReading?> SelectAsync(NpgsqlCommand command)
    {
        var epochs = new Dictionary<PeerKey, long>();
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        bool primary = true;
        while (await reader.ReadAsync())
        {
            primary &= !reader.GetBoolean(3);
            epochs.Add(new PeerKey(reader.GetInt32(0), new PeerId(reader.GetInt64(1))), reader.GetInt64(2));
        }

        if (!primary)
        {
            connections.Discard();
            return null;
        }

        return new EpochReading(epochs);
    }

    private async Task DropAsync()
    {
        if (_command is { Connection: { } connection })
        {
            _command = null;
            try
            {
                await connection.DisposeAsync();
            }
            catch (Exception e)
            {
                StorageLog.ConnectionNotClosed(log, e);
            }
        }
    }
}
