using System.Collections;
using System.Data.Common;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// The reader of a query that writes. Closing the reader commits the query's transaction, unless reading has failed.
/// </summary>
/// <remarks>
/// The reader events of Entity Framework Core would be too late for the commit. With a retrying execution strategy,
/// they occur after the rows have been buffered and used, and not at all if buffering fails.
/// </remarks>
internal sealed class CommitOnCloseDataReader(DbDataReader rows, FencedCommandTransaction transaction) : DbDataReader
{
    private bool _hasFailed;
    private bool _isClosed;

    public override int Depth => rows.Depth;

    public override int FieldCount => rows.FieldCount;

    public override bool HasRows => rows.HasRows;

    public override bool IsClosed => _isClosed;

    public override int RecordsAffected => rows.RecordsAffected;

    public override object this[int ordinal] => rows[ordinal];

    public override object this[string name] => rows[name];

    public override bool Read() => Advance(static reader => reader.Read());

    public override Task<bool> ReadAsync(CancellationToken cancellationToken) =>
        AdvanceAsync(static (reader, token) => reader.ReadAsync(token), cancellationToken);

    public override bool NextResult() => Advance(static reader => reader.NextResult());

    public override Task<bool> NextResultAsync(CancellationToken cancellationToken) =>
        AdvanceAsync(static (reader, token) => reader.NextResultAsync(token), cancellationToken);

    public override void Close() => CloseAsync(isAsync: false).GetAwaiter().GetResult();

    public override Task CloseAsync() => CloseAsync(isAsync: true);

    public override async ValueTask DisposeAsync()
    {
        await CloseAsync(isAsync: true).ConfigureAwait(false);
        await base.DisposeAsync().ConfigureAwait(false);
    }

    public override bool GetBoolean(int ordinal) => rows.GetBoolean(ordinal);

    public override byte GetByte(int ordinal) => rows.GetByte(ordinal);

    public override char GetChar(int ordinal) => rows.GetChar(ordinal);

    public override DateTime GetDateTime(int ordinal) => rows.GetDateTime(ordinal);

    public override decimal GetDecimal(int ordinal) => rows.GetDecimal(ordinal);

    public override double GetDouble(int ordinal) => rows.GetDouble(ordinal);

    public override float GetFloat(int ordinal) => rows.GetFloat(ordinal);

    public override Guid GetGuid(int ordinal) => rows.GetGuid(ordinal);

    public override short GetInt16(int ordinal) => rows.GetInt16(ordinal);

    public override int GetInt32(int ordinal) => rows.GetInt32(ordinal);

    public override long GetInt64(int ordinal) => rows.GetInt64(ordinal);

    public override string GetString(int ordinal) => rows.GetString(ordinal);

    public override object GetValue(int ordinal) => rows.GetValue(ordinal);

    public override string GetName(int ordinal) => rows.GetName(ordinal);

    public override string GetDataTypeName(int ordinal) => rows.GetDataTypeName(ordinal);

    public override Type GetFieldType(int ordinal) => rows.GetFieldType(ordinal);

    public override Stream GetStream(int ordinal) => rows.GetStream(ordinal);

    public override TextReader GetTextReader(int ordinal) => rows.GetTextReader(ordinal);

    public override long GetBytes(int ordinal, long dataOffset, byte[]? buffer, int bufferOffset, int length) =>
        rows.GetBytes(ordinal, dataOffset, buffer, bufferOffset, length);

    public override long GetChars(int ordinal, long dataOffset, char[]? buffer, int bufferOffset, int length) =>
        rows.GetChars(ordinal, dataOffset, buffer, bufferOffset, length);

    public override T GetFieldValue<T>(int ordinal) => rows.GetFieldValue<T>(ordinal);

    public override int GetOrdinal(string name) => rows.GetOrdinal(name);

    public override int GetValues(object[] values) => rows.GetValues(values);

    public override bool IsDBNull(int ordinal) => rows.IsDBNull(ordinal);

    public override IEnumerator GetEnumerator() => new DbEnumerator(this);

    private bool Advance(Func<DbDataReader, bool> step)
    {
        try
        {
            return step(rows);
        }
        catch
        {
            _hasFailed = true;
            throw;
        }
    }

    private async Task<bool> AdvanceAsync(Func<DbDataReader, CancellationToken, Task<bool>> step, CancellationToken cancellationToken)
    {
        try
        {
            return await step(rows, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            _hasFailed = true;
            throw;
        }
    }

    private async Task CloseAsync(bool isAsync)
    {
        // Npgsql reuses the inner reader for later commands, so it must be closed only once.
        if (_isClosed)
            return;
        _isClosed = true;
        bool commits = false;
        try
        {
            // Closing reads the remaining rows and reports their errors, which disposing alone would suppress.
            if (isAsync)
                await rows.CloseAsync().ConfigureAwait(false);
            else
                rows.Close();
            commits = !_hasFailed;
        }
        finally
        {
            await rows.DisposeAsync().ConfigureAwait(false);
            await transaction.EndAsync(commits, isAsync).ConfigureAwait(false);
        }
    }
}
