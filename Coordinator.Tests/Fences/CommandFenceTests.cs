using System.Data;
using System.Data.Common;
using System.Transactions;
using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Fences.Npgsql;
using Coordinator.Tests.Postgres;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Coordinator.Tests.Fences;

/// <summary>Tests that a fence scope covers the writes of a context other than <c>SaveChanges</c>.</summary>
[Trait("Category", "Slow")]
public sealed class CommandFenceTests(PostgresServer server) : FenceTest(server)
{
    private const string Name = "orders/42";
    private const string Ship = "UPDATE orders SET state = 'shipped'";

    private static readonly HeldLock Paused = new(33, Name);
    private static readonly HeldLock Next = new(34, Name);

    /// <summary>Each write changes or deletes the only order.</summary>
    internal static readonly Func<Shop, Task>[] Writes =
    [
        shop => shop.Orders.ExecuteUpdateAsync(set => set.SetProperty(order => order.State, "shipped")),
        shop => Task.FromResult(shop.Orders.ExecuteUpdate(set => set.SetProperty(order => order.State, "shipped"))),
        shop => shop.Orders.ExecuteDeleteAsync(),
        shop => Task.FromResult(shop.Orders.ExecuteDelete()),
        shop => shop.Database.ExecuteSqlAsync($"UPDATE orders SET state = {"shipped"}"),
        shop => Task.FromResult(shop.Database.ExecuteSqlRaw($"SELECT ';'; /* a /* nested */ comment */ {Ship}")),
        shop => shop.Database.ExecuteSqlRawAsync("TRUNCATE orders"),
        shop => shop.Database.ExecuteSqlRawAsync($"DO $$ BEGIN {Ship}; END $$"),
        shop => shop.Orders.FromSqlRaw($"{Ship} RETURNING *").ToListAsync(),
        shop => Task.FromResult(shop.Orders.FromSqlRaw("WITH gone AS (DELETE FROM orders RETURNING *) SELECT * FROM gone").AsEnumerable().First()),
        shop => shop.Database.SqlQueryRaw<int>($"{Ship} RETURNING id").ToListAsync(),
        shop => shop.Database.SqlQueryRaw<int>("SELECT public.Ship() AS \"Value\"").SingleAsync(),
    ];

    [Theory]
    [InlineData("none", false)]
    [InlineData("none", true)]
    [InlineData("context", false)]
    [InlineData("context", true)]
    [InlineData("ambient", false)]
    public async Task Every_kind_of_write_is_accepted_from_the_holder_and_rejected_from_its_predecessor(string transaction, bool retries)
    {
        await ExecuteAsync($"CREATE FUNCTION ship() RETURNS int LANGUAGE sql AS $$ {Ship} RETURNING id $$");
        PooledDbContextFactory<Shop> pool = new(Options(retries));
        long token = 33;
        foreach (Func<Shop, Task> write in Writes)
        {
            await WriteAsync(write, ++token);
            Assert.Equal((token, 0), (await FloorAsync(Name), await QueryAsync<long>("SELECT count(*) FROM orders WHERE state = 'new'")));
            await ExecuteAsync("DELETE FROM orders; INSERT INTO orders VALUES (42, 'new')");

            await Assert.ThrowsAsync<FenceRefusedException>(() => WriteAsync(write, token - 1));
            Assert.Equal("new", await StateAsync());
        }

        async Task WriteAsync(Func<Shop, Task> write, long held)
        {
            using FenceScope scope = new HeldLock(held, Name).FenceSaveChanges();
            using TransactionScope? ambient = transaction == "ambient" ? new(TransactionScopeAsyncFlowOption.Enabled) : null;
            await using Shop shop = await pool.CreateDbContextAsync();
            await (transaction != "context" ? write(shop) : shop.Database.CreateExecutionStrategy().ExecuteAsync(async () =>
            {
                await using IDbContextTransaction own = await shop.Database.BeginTransactionAsync();
                await write(shop);
                await own.CommitAsync();
            }));
            ambient?.Complete();
        }
    }

    [Fact]
    public async Task Reads_session_settings_and_migrations_are_not_fenced()
    {
        await ExecuteAsync("DROP SCHEMA coordinator CASCADE; CREATE FUNCTION order_id() RETURNS int STABLE LANGUAGE sql AS 'SELECT 42'");
        await using Shop shop = new(Options());
        using FenceScope scope = Paused.FenceSaveChanges();
        await shop.Database.EnsureCreatedAsync();
        await using IDbContextTransaction transaction = await shop.Database.BeginTransactionAsync();

        await shop.Database.ExecuteSqlRawAsync("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE");
        Assert.Equal(1, await shop.Orders.TagWith("Before the update").CountAsync(order => order.State != "delete"));
        Assert.Single(await shop.Orders.FromSqlRaw("SELECT * FROM orders WHERE id = order_id() AND md5(state) <> $a$; DELETE$a$ -- INSERT").ToListAsync());
        await Assert.ThrowsAsync<InvalidOperationException>(() => shop.Orders.FromSqlRaw("SELECT * FROM orders FOR UPDATE").ToListAsync());
    }

    [Theory]
    [InlineData("VACUUM orders")]
    [InlineData("CREATE INDEX CONCURRENTLY ON orders (state)")]
    [InlineData("CALL in_batches()")]
    [InlineData("CALL nightly()")]
    [InlineData("DO $$ BEGIN CALL public.Nightly(); END $$")]
    [InlineData($"DO $$ BEGIN {Ship}; COMMIT; END $$")]
    [InlineData($"BEGIN ISOLATION LEVEL SERIALIZABLE; {Ship}; COMMIT")]
    [InlineData($"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; {Ship}")]
    [InlineData($"BEGIN; {Ship}; COMMIT")]
    public async Task SQL_that_manages_its_own_transactions_is_checked_before_it_starts(string sql)
    {
        await ExecuteAsync($"CREATE PROCEDURE in_batches() LANGUAGE plpgsql AS $$ BEGIN {Ship}; COMMIT; END $$");
        await ExecuteAsync("CREATE PROCEDURE nightly() LANGUAGE plpgsql AS $$ BEGIN CALL public.In_Batches(); END $$");
        await using Shop shop = new(Options());
        using (Next.FenceSaveChanges())
            await shop.Database.ExecuteSqlRawAsync(sql);
        using (Paused.FenceSaveChanges())
            await Assert.ThrowsAsync<FenceRefusedException>(() => shop.Database.ExecuteSqlRawAsync(sql));
    }

    [Theory]
    [InlineData("BEGIN")]
    [InlineData($"BEGIN; {Ship}")]
    public async Task A_transaction_that_raw_SQL_began_is_not_committed_by_the_fence(string begin)
    {
        await using Shop shop = new(Options());
        await shop.Database.OpenConnectionAsync();
        using FenceScope scope = Next.FenceSaveChanges();

        await shop.Database.ExecuteSqlRawAsync(begin);
        await shop.Orders.ExecuteDeleteAsync();
        await shop.Database.ExecuteSqlRawAsync("ROLLBACK");

        Assert.Equal("new", await StateAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_failed_write_leaves_no_transaction_on_an_open_connection(bool retries)
    {
        await using Shop shop = new(Options(retries));
        await shop.Database.OpenConnectionAsync();
        using FenceScope scope = Next.FenceSaveChanges();

        await Assert.ThrowsAsync<PostgresException>(() => shop.Database.ExecuteSqlRawAsync("INSERT INTO orders VALUES (42, 'again')"));
        // This query fails after its first rows have been read.
        await Assert.ThrowsAsync<PostgresException>(() => shop.Database
            .SqlQueryRaw<int>($"WITH shipped AS ({Ship}) SELECT 1 / (5 - n) FROM generate_series(1, 9) AS n").ToListAsync());
        using (Paused.FenceSaveChanges())
            await Assert.ThrowsAsync<FenceRefusedException>(() => shop.Orders.ExecuteDeleteAsync());
        Assert.Equal("new", await StateAsync());

        await shop.Database.ExecuteSqlRawAsync(Ship);
        Assert.Equal("shipped", await StateAsync());
    }

    [Fact]
    public async Task A_failed_commit_of_a_query_is_reported()
    {
        await ExecuteAsync("ALTER TABLE orders ADD UNIQUE (state) DEFERRABLE INITIALLY DEFERRED");
        await using Shop shop = new(Options());
        using FenceScope scope = Next.FenceSaveChanges();

        await Assert.ThrowsAsync<PostgresException>(() => shop.Orders.FromSqlRaw("INSERT INTO orders VALUES (1, 'new') RETURNING *").ToListAsync());
    }

    [Fact]
    public async Task A_retry_after_a_lost_connection_asserts_the_token_again()
    {
        BeforeFirstWrite fault = new(command => ExecuteAsync(
            $"SELECT pg_terminate_backend({((NpgsqlConnection)command.Connection!).ProcessID}, 30000); SELECT coordinator.assert_fence('{Name}', 34, 34)"));
        await using Shop shop = new(Options(retries: true, fault));
        using FenceScope scope = Paused.FenceSaveChanges();

        await Assert.ThrowsAsync<FenceRefusedException>(() => shop.Orders.ExecuteDeleteAsync());

        Assert.Equal(("new", 34), (await StateAsync(), await FloorAsync(Name)));
    }

    [Fact]
    public async Task A_write_that_outlives_the_scope_of_its_context_is_still_fenced()
    {
        await ShipAsync(Next, "34");
        TaskCompletionSource open = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using Shop shop = new(Options(more: new OpensAfter(open.Task)));
        Task late;
        using (Paused.FenceSaveChanges(shop))
            late = shop.Orders.ExecuteDeleteAsync();
        open.SetResult();

        await Assert.ThrowsAsync<FenceRefusedException>(() => late);
        Assert.Equal(ConnectionState.Closed, shop.Database.GetDbConnection().State);
        Assert.Equal(1, await shop.Orders.ExecuteDeleteAsync());
    }

    private DbContextOptions<Shop> Options(bool retries = false, params IInterceptor[] more) => new DbContextOptionsBuilder<Shop>()
        .UseNpgsql(ConnectionString, npgsql => _ = retries ? npgsql.EnableRetryOnFailure() : npgsql).UseFences().AddInterceptors(more).Options;

    private sealed class BeforeFirstWrite(Func<DbCommand, Task> act) : DbCommandInterceptor
    {
        private int _writes;

        public override async ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
            DbCommand command, CommandEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
        {
            if (++_writes == 1)
                await act(command);
            return result;
        }
    }

    private sealed class OpensAfter(Task gate) : DbConnectionInterceptor
    {
        public override async ValueTask<InterceptionResult> ConnectionOpeningAsync(
            DbConnection connection, ConnectionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default)
        {
            await gate;
            return result;
        }
    }
}
