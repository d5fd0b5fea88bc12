using Medallion.Threading.Postgres;
using Npgsql;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Benchmarks plain PostgreSQL, using the PostgreSQL servers of the silos while the silos are idle. The lock benchmarks
/// measure common PostgreSQL lock techniques on one server. The append benchmark writes to all servers and measures the
/// lower bound for a replicated write.
/// </summary>
internal sealed class PostgresBenchmarkTarget(PostgresServer[] servers) : IBenchmarkTarget
{
    private const string Database = "benchmark";
    private const string Tables =
        """
        CREATE TABLE IF NOT EXISTS lock (name text PRIMARY KEY, owner integer, token bigint NOT NULL DEFAULT 0);
        CREATE TABLE IF NOT EXISTS fence (single boolean PRIMARY KEY, epoch bigint NOT NULL);
        CREATE TABLE IF NOT EXISTS log (index bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, data bytea NOT NULL);
        INSERT INTO fence VALUES (true, 1) ON CONFLICT DO NOTHING;
        """;

    private readonly HashSet<int> _made = [];

    public string Name => "PostgreSQL";

    public IReadOnlyList<MeasuredProcessSet> FindProcesses() =>
        [new("PostgreSQL", [.. servers.Select(server => ProcessUsageReader.Tree(server.Pid))])];

    public async Task<Workload> PrepareAsync(BenchmarkCase row, CancellationToken cancellationToken)
    {
        foreach (PostgresServer server in servers)
            await MakeTablesAsync(server, cancellationToken);
        string[] names = [.. Enumerable.Range(0, row.Loops).Select(loop => $"bench/{loop}")];
        if (row.Name == "distributedlock-postgres")
        {
            string connectionString = servers[0].ConnectionString(Database);
            return new Workload(
                async loop =>
                {
                    PostgresDistributedLock held = new(new PostgresAdvisoryLockKey(names[loop], allowHashing: true), connectionString);
                    await using (await held.AcquireAsync())
                    {
                    }
                },
                []);
        }
        PostgresServer[] used = row.Name == "fenced-append" ? servers : servers[..1];
        List<NpgsqlConnection> connections = [];
        try
        {
            foreach (PostgresServer server in Enumerable.Repeat(used, row.Loops).SelectMany(one => one))
            {
                connections.Add(new NpgsqlConnection(server.ConnectionString(Database) + ";Pooling=false"));
                await connections[^1].OpenAsync(cancellationToken);
            }
            return new Workload(await OperationAsync(row, names, connections, cancellationToken), connections);
        }
        catch
        {
            await new ParallelDisposal(connections).DisposeAsync();
            throw;
        }
    }

    private static async Task<Func<int, Task>> OperationAsync(
        BenchmarkCase row, string[] names, List<NpgsqlConnection> connections, CancellationToken cancellationToken)
    {
        switch (row.Name)
        {
            case "pg-advisory-lock":
                NpgsqlCommand[] takes = await PrepareAsync(connections, "SELECT pg_advisory_lock($1)", loop => (long)loop, cancellationToken);
                NpgsqlCommand[] gives = await PrepareAsync(connections, "SELECT pg_advisory_unlock($1)", loop => (long)loop, cancellationToken);
                return async loop =>
                {
                    await takes[loop].ExecuteNonQueryAsync();
                    await gives[loop].ExecuteNonQueryAsync();
                };
            case "pg-update-lock":
                foreach (string name in names)
                {
                    await using NpgsqlCommand insert = new("INSERT INTO lock (name) VALUES ($1) ON CONFLICT (name) DO UPDATE SET owner = NULL", connections[0]);
                    insert.Parameters.Add(new NpgsqlParameter { Value = name });
                    await insert.ExecuteNonQueryAsync(cancellationToken);
                }
                NpgsqlCommand[] locks = await PrepareAsync(
                    connections, "UPDATE lock SET owner = 1, token = token + 1 WHERE name = $1 AND owner IS NULL", loop => names[loop], cancellationToken);
                NpgsqlCommand[] unlocks = await PrepareAsync(
                    connections, "UPDATE lock SET owner = NULL WHERE name = $1 AND owner = 1", loop => names[loop], cancellationToken);
                return async loop =>
                {
                    await ChangeOneAsync(locks[loop]);
                    await ChangeOneAsync(unlocks[loop]);
                };
            case "fenced-append":
                int servers = connections.Count / row.Loops;
                byte[] data = row.NewValue();
                NpgsqlCommand[] appends = await PrepareAsync(
                    connections, "INSERT INTO log (data) SELECT $1 FROM fence WHERE epoch = 1 FOR SHARE", _ => data, cancellationToken);
                return loop => Task.WhenAll(appends[(loop * servers)..((loop + 1) * servers)].Select(ChangeOneAsync));
            default:
                throw new ArgumentException($"The PostgreSQL contender does not support row {row.Name}.", nameof(row));
        }
    }

    private static async Task ChangeOneAsync(NpgsqlCommand command)
    {
        if (await command.ExecuteNonQueryAsync() != 1)
            throw new InvalidOperationException($"The statement did not change exactly one row: {command.CommandText}");
    }

    private static async Task<NpgsqlCommand[]> PrepareAsync(
        List<NpgsqlConnection> connections, string sql, Func<int, object> parameter, CancellationToken cancellationToken)
    {
        NpgsqlCommand[] commands = [.. connections.Select((connection, loop) =>
            new NpgsqlCommand(sql, connection) { Parameters = { new NpgsqlParameter { Value = parameter(loop) } } })];
        foreach (NpgsqlCommand command in commands)
            await command.PrepareAsync(cancellationToken);
        return commands;
    }

    private async Task MakeTablesAsync(PostgresServer server, CancellationToken cancellationToken)
    {
        if (!_made.Add(server.Pid))
            return;
        await ExecuteAsync(server.ConnectionString("postgres"), $"CREATE DATABASE {Database}", cancellationToken);
        await ExecuteAsync(server.ConnectionString(Database), Tables, cancellationToken);
    }

    private static async Task ExecuteAsync(string connectionString, string sql, CancellationToken cancellationToken)
    {
        await using NpgsqlConnection connection = new(connectionString + ";Pooling=false");
        await connection.OpenAsync(cancellationToken);
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync(cancellationToken);
    }
}
