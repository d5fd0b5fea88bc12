using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Npgsql;

namespace Coordinator.InApplication;

/// <summary>The application's database. Invariant: each connection there logs in as those of the data source do at that time.</summary>
/// <param name="ConnectionString">Without a password that is renewed.</param>
/// <param name="DataSource">The application's; where there is none, one that nobody takes a connection of.</param>
internal sealed record InstanceDatabase(string ConnectionString, NpgsqlDataSource DataSource)
{
    private const int MessageSeconds = 10;
    private static readonly TimeSpan AnswerMax = TimeSpan.FromSeconds(2);

    /// <exception cref="DatabaseRefusedException">The connection string cannot be read.</exception>
    public static InstanceDatabase Of(InstanceOptions options)
    {
        // Also of a postgres:// address.
        string connectionString = ConnectionStringReader.Read(options.DataSource?.ConnectionString ?? options.ConnectionString).ConnectionString;
        return new InstanceDatabase(connectionString, options.DataSource ?? Source(connectionString, options));
    }

    /// <summary>What has to be changed, where PostgreSQL's own words don't say it.</summary>
    public Exception Explain(Exception fault) => fault switch
    {
        PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege } refused => new DatabaseRefusedException(
            $"{refused.MessageText}: the application's user makes two schemas in its database at the first start. Have somebody run there who may: {Schemas()}", fault),
        PostgresException { SqlState: PostgresErrorCodes.ProtocolViolation } refused when refused.MessageText.Contains("startup parameter", StringComparison.Ordinal) =>
            new DatabaseRefusedException(
                $"A pooler answers in the place of PostgreSQL, as PgBouncer does: connect to the server directly. It says: {refused.MessageText}.", fault),
        _ => fault,
    };

    /// <summary>The server knows no such database: nothing is in it yet.</summary>
    public static bool IsMissing(Exception fault) =>
        fault is PostgresException { SqlState: PostgresErrorCodes.InvalidCatalogName } || (fault.InnerException is { } inner && IsMissing(inner));

    /// <returns>Why it cannot be reached now; null: it is.</returns>
    public async Task<string?> FindFaultAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(AnswerMax);
        try
        {
            await using NpgsqlDataSource tables = OpenTables();
            await using NpgsqlConnection connection = await tables.OpenConnectionAsync(limit.Token);
            return null;
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            return limit.IsCancellationRequested ? $"The database has not answered for {AnswerMax.TotalSeconds} s" : e.Message;
        }
    }

    /// <summary>Makes the database, as of a fresh checkout: the migration that would make it may need a lock first.</summary>
    /// <exception cref="DatabaseRefusedException">Its user may not. The message says what has to be run.</exception>
    public async Task CreateAsync(CancellationToken cancellationToken)
    {
        NpgsqlConnectionStringBuilder server = new(ConnectionString) { Pooling = false, Multiplexing = false };
        string name = new NpgsqlCommandBuilder().QuoteIdentifier(server.Database ?? server.Username ?? "");
        server.Database = "postgres";
        await using NpgsqlDataSource source = ConnectionSettings.Source(server.ConnectionString, DataSource);
        try
        {
            await using NpgsqlCommand create = source.CreateCommand($"CREATE DATABASE {name}");
            await create.ExecuteNonQueryAsync(cancellationToken);
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.DuplicateDatabase or PostgresErrorCodes.UniqueViolation)
        {
            // Another instance was first.
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.InsufficientPrivilege or PostgresErrorCodes.InvalidCatalogName)
        {
            throw new DatabaseRefusedException(
                $"There is no database {name}, and the application's user may not make it. Have somebody run: CREATE DATABASE {name} OWNER {new NpgsqlCommandBuilder().QuoteIdentifier(server.Username ?? "")}", e);
        }
    }

    private string Schemas()
    {
        string user = new NpgsqlCommandBuilder().QuoteIdentifier(new NpgsqlConnectionStringBuilder(ConnectionString).Username ?? "");
        return $"CREATE SCHEMA coordinator AUTHORIZATION {user}; CREATE SCHEMA coordinator_orleans AUTHORIZATION {user};";
    }

    /// <summary>Each new connection logs in with the password that the configuration has then.</summary>
    private static NpgsqlDataSource Source(string connectionString, InstanceOptions options)
    {
        NpgsqlDataSourceBuilder builder = new(connectionString);
        if (builder.ConnectionStringBuilder.Password is not { Length: > 0 } first || options.ReadAgain is not { } read || read() != options.ConnectionString)
            return ConnectionSettings.Source(connectionString, application: null);
        string Password() => read() is { Length: > 0 } now ? ConnectionStringReader.Read(now).Password ?? first : first;
        builder.ConnectionStringBuilder.Password = null;
        builder.UsePasswordProvider(_ => Password(), (_, _) => ValueTask.FromResult(Password()));
        return builder.Build();
    }

    /// <summary>The tables of the instances' cluster, for a few looks: no connection is kept.</summary>
    public NpgsqlDataSource OpenTables() => OrleansTables.UnpooledSource(ConnectionString, DataSource);

    /// <summary>The same for what instances say to each other there. What is lost with the server was lost on the way, so no commit waits for its disk.</summary>
    public NpgsqlDataSource OpenMessages()
    {
        NpgsqlConnectionStringBuilder messages = new(ConnectionSettings.Build(new PeerDatabaseOptions { ConnectionString = ConnectionString, DataSource = DataSource }))
        {
            SearchPath = OrleansTables.Schema,
            Pooling = false,
            CommandTimeout = MessageSeconds,
        };
        messages.Options += " -c synchronous_commit=off";
        return ConnectionSettings.Source(messages.ConnectionString, DataSource);
    }
}
