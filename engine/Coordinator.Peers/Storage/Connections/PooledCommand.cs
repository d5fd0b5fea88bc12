using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>A command that borrows a connection until it has its result, or until its reader is disposed.</summary>
internal sealed class PooledCommand(ConnectionSource source, string sql) : IAsyncDisposable
{
    private readonly NpgsqlCommand _command = new(sql);
    private NpgsqlConnection? _reading;

    public NpgsqlParameterCollection Parameters => _command.Parameters;

    public PooledCommand Add<T>(T value)
    {
        _command.Add(value);
        return this;
    }

    public Task<int> ExecuteNonQueryAsync(CancellationToken cancellationToken = default) => RunAsync(_command.ExecuteNonQueryAsync, cancellationToken);

    public Task<object?> ExecuteScalarAsync(CancellationToken cancellationToken = default) => RunAsync(_command.ExecuteScalarAsync, cancellationToken);

    public async Task<NpgsqlDataReader> ExecuteReaderAsync(CancellationToken cancellationToken = default)
    {
        _command.Connection = _reading = await source.OpenConnectionAsync(cancellationToken);
        return await source.ObserveAsync(_command.ExecuteReaderAsync(System.Data.CommandBehavior.CloseConnection, cancellationToken));
    }

    public async ValueTask DisposeAsync()
    {
        await (_reading?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _command.DisposeAsync();
    }

    private async Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> execute, CancellationToken cancellationToken)
    {
        await using NpgsqlConnection connection = await source.OpenConnectionAsync(cancellationToken);
        _command.Connection = connection;
        return await source.ObserveAsync(execute(cancellationToken));
    }
}
