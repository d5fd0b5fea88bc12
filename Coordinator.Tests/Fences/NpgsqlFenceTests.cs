using System.Data;
using Coordinator.Fences.Npgsql;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Raft;
using Npgsql;

namespace Coordinator.Tests.Fences;

/// <summary>The function in PostgreSQL, and its call by way of Npgsql.</summary>
public sealed class NpgsqlFenceTests(PostgresServer server) : FenceTest(server)
{
    [Theory]
    [InlineData(IsolationLevel.ReadCommitted)]
    [InlineData(IsolationLevel.RepeatableRead)]
    public async Task A_paused_holder_does_not_write_after_the_next_one(IsolationLevel isolation)
    {
        HeldLock paused = new(33, "orders/42");
        HeldLock next = new(34, "orders/42");
        await ShipAsync(paused, "packed by 33", isolation);
        await ShipAsync(next, "shipped by 34", isolation);

        FenceRefusedException refused = await Assert.ThrowsAsync<FenceRefusedException>(() => ShipAsync(paused, "lost", isolation));

        Assert.Equal("Token 33 of \"orders/42\" is refused: only 34 and above may write.", refused.Message);
        Assert.Equal(NpgsqlFences.RefusedSqlState, Assert.IsType<PostgresException>(refused.InnerException).SqlState);
        Assert.Equal("shipped by 34", await StateAsync());
        await ShipAsync(next, "as often as it likes", isolation);
    }

    [Fact]
    public async Task A_transaction_that_is_over_or_anothers_guards_nothing_and_is_refused()
    {
        await using NpgsqlConnection connection = await Source.OpenConnectionAsync();
        await using NpgsqlTransaction over = await connection.BeginTransactionAsync();
        await over.RollbackAsync();
        await using NpgsqlConnection other = await Source.OpenConnectionAsync();
        await using NpgsqlTransaction others = await other.BeginTransactionAsync();

        await Assert.ThrowsAsync<InvalidOperationException>(() => connection.AssertFenceAsync(new HeldLock(33, "orders/42"), over));
        await Assert.ThrowsAsync<InvalidOperationException>(() => connection.AssertFenceAsync(new HeldLock(33, "orders/42"), others));
    }

    /// <summary>Each in a transaction that has begun before the other has ended: the later one waits, and sees what the first has written.</summary>
    [Theory]
    [InlineData(IsolationLevel.ReadCommitted, true)]
    [InlineData(IsolationLevel.ReadCommitted, false)]
    [InlineData(IsolationLevel.RepeatableRead, true)]
    [InlineData(IsolationLevel.RepeatableRead, false)]
    public async Task Who_asserts_while_another_writes_waits_and_never_goes_on_from_what_was_before(IsolationLevel isolation, bool isFirstUse)
    {
        if (!isFirstUse)
            await ShipAsync(new HeldLock(32, "orders/42"), "32", isolation);
        await using NpgsqlConnection first = await Source.OpenConnectionAsync();
        await using NpgsqlTransaction writing = await first.BeginTransactionAsync(isolation);
        await first.AssertFenceAsync(new HeldLock(33, "orders/42"), writing);
        await WriteAsync(first, "33");
        await using NpgsqlConnection second = await Source.OpenConnectionAsync();
        await using NpgsqlTransaction waiting = await second.BeginTransactionAsync(isolation);
        Task asserting = second.AssertFenceAsync(new HeldLock(34, "orders/42"), waiting);
        await WaitersAsync(1);

        await writing.CommitAsync();

        if (isolation == IsolationLevel.ReadCommitted)
        {
            await asserting.WaitAsync(Patience);
            await using NpgsqlCommand read = new("SELECT state FROM orders WHERE id = 42", second);
            Assert.Equal("33", await read.ExecuteScalarAsync());
            return;
        }
        PostgresException stale = await Assert.ThrowsAsync<PostgresException>(() => asserting.WaitAsync(Patience));
        Assert.Equal((PostgresErrorCodes.SerializationFailure, true), (stale.SqlState, stale.IsTransient));
        await waiting.RollbackAsync();
        await ShipAsync(new HeldLock(34, "orders/42"), "34", isolation);
    }

    [Fact]
    public async Task Of_many_holders_that_use_a_resource_for_the_first_time_together_no_older_one_writes_after_a_newer_one()
    {
        const int Holders = 24;
        List<long> written = [];
        await Task.WhenAll(Enumerable.Range(1, Holders).Select(token => Task.Run(async () =>
        {
            await using NpgsqlConnection connection = await Source.OpenConnectionAsync();
            await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
            try
            {
                await connection.AssertFenceAsync(new HeldLock(token, "new"), transaction);
            }
            catch (FenceRefusedException)
            {
                return;
            }
            // Only one at a time is here: the others wait for this transaction.
            written.Add(token);
            await transaction.CommitAsync();
        })));

        Assert.Equal(Holders, written[^1]);
        Assert.Equal(written.Order(), written);
        Assert.Equal(Holders, await QueryAsync<long>("SELECT floor FROM coordinator.fence WHERE resource = 'new'"));
    }

    [Fact]
    public async Task What_was_rolled_back_was_never_asserted()
    {
        await using (NpgsqlConnection connection = await Source.OpenConnectionAsync())
        await using (NpgsqlTransaction transaction = await connection.BeginTransactionAsync())
            await connection.AssertFenceAsync(new HeldLock(34, "orders/42"), transaction);

        Assert.Equal(0, await QueryAsync<long>("SELECT count(*) FROM coordinator.fence"));
        await ShipAsync(new HeldLock(33, "orders/42"), "33");
        Assert.Equal("33", await StateAsync());
    }

    [Fact]
    public async Task Nothing_is_written_in_a_transaction_that_was_refused()
    {
        await ShipAsync(new HeldLock(34, "orders/42"), "34");
        await using NpgsqlConnection connection = await Source.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        Assert.Throws<FenceRefusedException>(() => connection.AssertFence(new HeldLock(33, "orders/42"), transaction));

        PostgresException ended = await Assert.ThrowsAsync<PostgresException>(() => WriteAsync(connection, "all the same"));

        Assert.Equal(PostgresErrorCodes.InFailedSqlTransaction, ended.SqlState);
    }

    /// <summary>The floor is the lowest token that is still held: others hold permits beside this one.</summary>
    [Fact]
    public async Task Holders_beside_each_other_write_until_the_floor_has_passed_them()
    {
        await AssertAsync("pool", token: 10, floor: 10);
        await AssertAsync("pool", token: 12, floor: 10);
        await AssertAsync("pool", token: 10, floor: 10);
        await AssertAsync("pool", token: 13, floor: 12);
        await Assert.ThrowsAsync<FenceRefusedException>(() => AssertAsync("pool", token: 10, floor: 10));
        await AssertAsync("pool", token: 12, floor: 10);
    }

    [Fact]
    public async Task Locks_acquired_together_have_a_fence_each()
    {
        await ShipAsync(new HeldLock(50, "b", "a"), "50");
        await Assert.ThrowsAsync<FenceRefusedException>(() => ShipAsync(new HeldLock(49, "a"), "49"));
        await Assert.ThrowsAsync<FenceRefusedException>(() => ShipAsync(new HeldLock(49, "b"), "49"));
        await ShipAsync(new HeldLock(49, "c"), "another lock");
    }

    [Fact]
    public async Task A_released_handle_is_refused_without_asking_the_database()
    {
        HeldLock released = new(33, "orders/42") { IsReleased = true };
        Assert.Null((await Assert.ThrowsAsync<FenceRefusedException>(() => ShipAsync(released, "late"))).InnerException);
        Assert.Equal(0, await QueryAsync<long>("SELECT count(*) FROM coordinator.fence"));
    }

    [Theory]
    [InlineData("NULL, 1, 1")]
    [InlineData("'x', NULL, 1")]
    [InlineData("'x', 1, NULL")]
    [InlineData("'x', 1, 2")]
    [InlineData("'x', 1, 0")]
    public async Task A_call_without_a_fence_is_refused_and_not_taken_for_one(string arguments)
    {
        PostgresException wrong = await Assert.ThrowsAsync<PostgresException>(
            () => ExecuteAsync($"SELECT coordinator.assert_fence({arguments})"));
        Assert.Equal(PostgresErrorCodes.InvalidParameterValue, wrong.SqlState);
    }

    [Fact]
    public async Task Only_its_owner_may_call_it_until_that_grants_it_and_no_search_path_changes_what_it_does()
    {
        await ExecuteAsync("CREATE ROLE fence_writer; GRANT USAGE ON SCHEMA coordinator TO fence_writer");
        try
        {
            const string Call = """
                SET ROLE fence_writer;
                CREATE TEMP TABLE fence (resource text PRIMARY KEY, floor bigint);
                SET search_path = pg_temp;
                SELECT coordinator.assert_fence('x', 5, 5)
                """;
            Assert.Equal(
                PostgresErrorCodes.InsufficientPrivilege, (await Assert.ThrowsAsync<PostgresException>(() => ExecuteAsync(Call))).SqlState);

            await ExecuteAsync("GRANT EXECUTE ON FUNCTION coordinator.assert_fence TO fence_writer");
            await ExecuteAsync(Call);

            Assert.Equal(5, await QueryAsync<long>("SELECT floor FROM coordinator.fence WHERE resource = 'x'"));
            Assert.Equal(PostgresErrorCodes.InsufficientPrivilege, (await Assert.ThrowsAsync<PostgresException>(
                () => ExecuteAsync("SET ROLE fence_writer; DELETE FROM coordinator.fence"))).SqlState);
        }
        finally
        {
            await ExecuteAsync("DROP OWNED BY fence_writer; DROP ROLE fence_writer");
        }
    }

    [Fact]
    public async Task Installed_by_many_at_once_and_again_it_keeps_what_it_has_seen()
    {
        await ExecuteAsync("DROP SCHEMA coordinator CASCADE");
        NpgsqlConnection[] starting = await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => Source.OpenConnectionAsync().AsTask()));
        // Each has looked before, and remembers that there was nothing.
        foreach (NpgsqlConnection one in starting)
        {
            await using NpgsqlCommand look = new("SELECT to_regclass('coordinator.fence') IS NULL", one);
            Assert.Equal(true, await look.ExecuteScalarAsync());
        }
        await Task.WhenAll(starting.Select(one => Task.Run(async () =>
        {
            await one.InstallFencesAsync();
            await one.DisposeAsync();
        })));
        await ShipAsync(new HeldLock(34, "orders/42"), "34");

        await using NpgsqlConnection connection = await Source.OpenConnectionAsync();
        await connection.InstallFencesAsync();

        await Assert.ThrowsAsync<FenceRefusedException>(() => ShipAsync(new HeldLock(33, "orders/42"), "33"));
    }

    /// <summary>The next holder waits for the end of the transaction, also when nobody is left to end it.</summary>
    [Theory]
    [InlineData("0", "10min")]
    [InlineData("91500", "91500ms")]
    public async Task A_transaction_that_has_asserted_does_not_stand_still_for_ever(string limit, string expected)
    {
        await using NpgsqlDataSource source = NpgsqlDataSource.Create($"{ConnectionString};Options=-c idle_in_transaction_session_timeout={limit}");
        await using NpgsqlConnection connection = await source.OpenConnectionAsync();
        await using (NpgsqlTransaction transaction = await connection.BeginTransactionAsync())
        {
            await connection.AssertFenceAsync(new HeldLock(34, "orders/42"), transaction);
            Assert.Equal((expected, "session", "session"), await LimitsAsync());
            await transaction.CommitAsync();
        }
        Assert.Equal((limit == "0" ? "0" : expected, "default", "default"), await LimitsAsync());

        async Task<(string, string, string)> LimitsAsync()
        {
            await using NpgsqlCommand command = new(
                """
                SELECT current_setting('idle_in_transaction_session_timeout'),
                    (SELECT source FROM pg_settings WHERE name = 'tcp_keepalives_idle'),
                    (SELECT source FROM pg_settings WHERE name = 'tcp_keepalives_interval')
                """,
                connection);
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
            await reader.ReadAsync();
            return (reader.GetString(0), reader.GetString(1), reader.GetString(2));
        }
    }

    /// <summary>A later version may have changed the function's body; an earlier program that starts then leaves it alone.</summary>
    [Fact]
    public async Task An_earlier_installer_changes_nothing_of_a_later_version()
    {
        await ExecuteAsync("COMMENT ON FUNCTION coordinator.assert_fence IS 'later'; ALTER TABLE coordinator.fence ADD COLUMN later int");
        await Source.InstallFencesAsync();
        Assert.Equal("later", await QueryAsync<string>("SELECT obj_description('coordinator.assert_fence'::regproc)"));
    }

    [Fact]
    public async Task A_database_without_fences_says_how_it_gets_them()
    {
        await ExecuteAsync("DROP SCHEMA coordinator CASCADE");
        InvalidOperationException missing = await Assert.ThrowsAsync<InvalidOperationException>(
            () => ShipAsync(new HeldLock(1, "x"), "unguarded"));
        Assert.Contains(nameof(NpgsqlFences.InstallFencesAsync), missing.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_page_shows_the_script_that_is_installed()
    {
        string shown = ProjectFiles.Read("docs/fences.md").Split("```sql\n").Single(part => part.Contains("$install$", StringComparison.Ordinal));
        Assert.Equal(NpgsqlFences.InstallScript.ReplaceLineEndings("\n"), shown.Split("```")[0]);
    }

    private async Task AssertAsync(string resource, long token, long floor)
    {
        await using NpgsqlConnection connection = await Source.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        await connection.AssertFenceAsync(resource, token, floor, transaction);
        await transaction.CommitAsync();
    }
}
