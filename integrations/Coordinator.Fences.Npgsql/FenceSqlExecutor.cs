using System.Data.Common;
using Npgsql;

namespace Coordinator.Fences.Npgsql;

/// <summary>
/// Runs SQL on the caller's connection, so that synchronous and asynchronous callers share one code path.
/// </summary>
/// <param name="Timeout">The command timeout in seconds, or 0 for no limit.</param>
/// <param name="IsAsync">If <see langword="false"/>, every returned task is already complete.</param>
internal sealed record FenceSqlExecutor(NpgsqlConnection Connection, int Timeout, bool IsAsync, CancellationToken CancellationToken)
{
    public static NpgsqlBatchCommand Sql(string text, params object[] values)
    {
        NpgsqlBatchCommand command = new(text);
        foreach (object value in values)
            command.Parameters.Add(new NpgsqlParameter { Value = value });
        return command;
    }

    /// <summary>Runs the commands in one round trip.</summary>
    public async Task RunAsync(params NpgsqlBatchCommand[] commands)
    {
        using NpgsqlBatch batch = CreateBatch(commands);
        if (IsAsync)
            await batch.ExecuteNonQueryAsync(CancellationToken).ConfigureAwait(false);
        else
            batch.ExecuteNonQuery();
    }

    /// <summary>Runs the commands synchronously in one round trip, and returns the first value of the last.</summary>
    public string? RunAndReadLast(NpgsqlBatchCommand[] commands)
    {
        using NpgsqlBatch batch = CreateBatch(commands);
        using NpgsqlDataReader reader = batch.ExecuteReader();
        string? value;
        do
            value = reader.Read() && reader.GetDataTypeName(0) == "text" ? reader.GetString(0) : null;
        while (reader.NextResult());
        return value;
    }

    /// <summary>Returns the first value of the first row, or <see langword="null"/> if there is no row.</summary>
    public async Task<object?> ScalarAsync(NpgsqlBatchCommand command)
    {
        using NpgsqlBatch batch = CreateBatch([command]);
        return IsAsync ? await batch.ExecuteScalarAsync(CancellationToken).ConfigureAwait(false) : batch.ExecuteScalar();
    }

    public async Task<List<T>> QueryAsync<T>(NpgsqlBatchCommand command, Func<DbDataReader, T> read)
    {
        using NpgsqlBatch batch = CreateBatch([command]);
        using NpgsqlDataReader reader = IsAsync ? await batch.ExecuteReaderAsync(CancellationToken).ConfigureAwait(false) : batch.ExecuteReader();
        List<T> rows = [];
        while (IsAsync ? await reader.ReadAsync(CancellationToken).ConfigureAwait(false) : reader.Read())
            rows.Add(read(reader));
        return rows;
    }

    private NpgsqlBatch CreateBatch(NpgsqlBatchCommand[] commands)
    {
        NpgsqlBatch batch = new(Connection) { Timeout = Timeout };
        foreach (NpgsqlBatchCommand command in commands)
            batch.BatchCommands.Add(command);
        return batch;
    }
}
