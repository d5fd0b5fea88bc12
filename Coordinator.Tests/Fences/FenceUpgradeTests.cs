using Coordinator.Fences.Npgsql;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Fences;

/// <summary>
/// Tests databases whose fences were installed by an earlier release. Also tests applications that still use an earlier
/// release with those fences.
/// </summary>
[Trait("Category", "Slow")]
public sealed class FenceUpgradeTests(PostgresServer server) : FenceTest(server)
{
    private const string Version = "SELECT coalesce(obj_description('coordinator.assert_fence'::regproc), 'version 1')";

    [Fact]
    public async Task Upgrading_the_fence_function_keeps_the_recorded_tokens_and_the_execute_permissions()
    {
        await InstallVersion1Async();
        await ExecuteAsync("CREATE ROLE fence_caller; GRANT EXECUTE ON FUNCTION coordinator.assert_fence TO fence_caller, PUBLIC");
        try
        {
            await ExecuteAsync("SELECT coordinator.assert_fence('orders/42', 34, 34)");

            // Upgrade concurrently, as when several instances of an application start.
            await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => Source.InstallFencesAsync()));

            Assert.EndsWith("version 2.", await QueryAsync<string>(Version), StringComparison.Ordinal);
            PostgresException rejected =
                await Assert.ThrowsAsync<PostgresException>(() => ExecuteAsync("SELECT coordinator.assert_fence('orders/42', 33, 33)"));
            Assert.Equal(NpgsqlFences.RefusedSqlState, rejected.SqlState);
            await ExecuteAsync("SELECT coordinator.assert_fence('orders/42', 34, 34)");
            Assert.Equal(
                (true, true),
                (await MayExecuteAsync("fence_caller"), await QueryAsync<bool>("SELECT proacl::text ~ '[{,]=X' FROM pg_proc WHERE proname = 'assert_fence'")));
        }
        finally
        {
            await ExecuteAsync("DROP OWNED BY fence_caller; DROP ROLE fence_caller");
        }
    }

    [Fact]
    public async Task Installing_without_permission_to_upgrade_succeeds_and_keeps_the_old_version()
    {
        await InstallVersion1Async();
        await ExecuteAsync("CREATE ROLE fence_starter; GRANT USAGE ON SCHEMA coordinator TO fence_starter");
        try
        {
            await using (NpgsqlConnection connection = await Source.OpenConnectionAsync())
            {
                await RunAsync(connection, "SET ROLE fence_starter");
                await connection.InstallFencesAsync();
                await RunAsync(connection, "RESET ROLE; SET default_transaction_read_only = on");
                await connection.InstallFencesAsync();
            }
            Assert.Equal("version 1", await QueryAsync<string>(Version));
        }
        finally
        {
            await ExecuteAsync("DROP OWNED BY fence_starter; DROP ROLE fence_starter");
        }
    }

    [Fact]
    public async Task The_installer_of_an_earlier_release_changes_nothing()
    {
        await ExecuteAsync(ProjectFile("install-version-1.sql"));
        Assert.EndsWith("version 2.", await QueryAsync<string>(Version), StringComparison.Ordinal);
        await ExecuteAsync("SELECT coordinator.assert_fence('orders/42', 34, 34)");
    }

    private Task<bool> MayExecuteAsync(string role) =>
        QueryAsync<bool>($"SELECT has_function_privilege('{role}', 'coordinator.assert_fence(text, bigint, bigint)', 'EXECUTE')");

    private static async Task RunAsync(NpgsqlConnection connection, string sql)
    {
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync();
    }
}
