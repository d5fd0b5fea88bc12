using System.Buffers.Binary;
using Coordinator.Installation.Postgres;
using Coordinator.Tests.EndToEnd;
using Npgsql;
using PostgresPrograms = Coordinator.Tests.Postgres.PostgresPrograms;

namespace Coordinator.Tests.Upgrade.Fixtures;

/// <summary>A private PostgreSQL server with one database of a fixture.</summary>
/// <remarks>
/// Coordinator detects a loaded dump as a restore, which ends all locks. The server therefore gets the identity of the
/// original, so that the database matches the fixture's unchanged durability markers.
/// </remarks>
internal sealed class FixtureDatabase(TestSiloFolder home) : IAsyncDisposable
{
    // The write-ahead log must not be shorter than a marker records. This segment starts at 4 GiB.
    private const string FirstWalSegment = "000000010000000100000000";

    private PrivatePostgres? _postgres;

    public string ConnectionString { get; private set; } = "";

    public async Task LoadAsync(StoredDatabase stored, string dump)
    {
        await StartAsync();
        await StopAsync();
        await SetSystemIdentifierAsync(stored.SystemIdentifier);
        await StartAsync();

        Assert.Equal(stored.Oid, await QueryAsync("SELECT oid::bigint FROM pg_database WHERE datname = current_database()"));
        await ExecuteAsync($"DO $$ BEGIN WHILE txid_current() < {stored.ClusterTransaction - 1} LOOP COMMIT; END LOOP; END $$");
        await ExecuteAsync(dump);
        if (dump.Contains("CREATE TABLE coordinator_orleans.peer_witness", StringComparison.Ordinal))
            await RestoreMarkerOriginsAsync();
        if (stored.ClusterTransaction == 0)
            return;

        Assert.Equal(stored.ClusterTransaction, await QueryAsync("SELECT xmin::text::bigint FROM coordinator.cluster"));
        // Coordinator writes these rows in separate transactions, whereas a restore writes them in one.
        await ExecuteAsync("UPDATE coordinator.schema_version SET version = version WHERE version > 1");
    }

    public async Task StartAsync()
    {
        _postgres = PrivateServer.Of(home);
        ConnectionString = await _postgres.StartAsync(CancellationToken.None);
    }

    public async Task StopAsync()
    {
        using PrivatePostgres? running = _postgres;
        _postgres = null;
        await (running?.StopAsync() ?? Task.CompletedTask);
    }

    public async ValueTask DisposeAsync() => await StopAsync();

    public async Task<long> QueryAsync(string sql) => (long)(await ExecuteAsync(sql))!;

    public async Task<object?> ExecuteAsync(string sql)
    {
        // Without pooling, a dump's session settings end with the connection.
        await using NpgsqlConnection connection = new(ConnectionString + ";Pooling=false;Command Timeout=120;Server Compatibility Mode=NoTypeLoading");
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    // A marker row with a negative peer ID contains the ID of the transaction that wrote the row.
    private Task<object?> RestoreMarkerOriginsAsync() => ExecuteAsync(
        """
        DO $$
        DECLARE origin bigint;
        BEGIN
            FOR origin IN SELECT DISTINCT system_id FROM coordinator_orleans.peer_witness WHERE peer_id < 0 ORDER BY 1 LOOP
                WHILE txid_current() < origin & 4294967295 LOOP COMMIT; END LOOP;
                ASSERT txid_current() = origin & 4294967295;
                UPDATE coordinator_orleans.peer_witness SET system_id = origin WHERE peer_id < 0 AND system_id = origin;
            END LOOP;
        END $$
        """);

    // The identifier is the first field of the control file. pg_resetwal repairs the file's checksum.
    private async Task SetSystemIdentifierAsync(long identifier)
    {
        string file = Path.Combine(home.ClusterFolder, "global", "pg_control");
        byte[] control = await File.ReadAllBytesAsync(file);
        BinaryPrimitives.WriteInt64LittleEndian(control, identifier);
        await File.WriteAllBytesAsync(file, control);
        await PostgresPrograms.RunAsync("pg_resetwal", "--force", "--next-wal-file", FirstWalSegment, home.ClusterFolder);
    }
}
