using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.InApplication;
using Coordinator.Tests.Peers;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>
/// Tests applications that host Coordinator when their database is copied, maintained or upgraded with PostgreSQL's own
/// tools. Every application instance starts with an empty data folder, so it can detect a copy only from the database
/// itself.
/// </summary>
[Trait("Category", "Slow")]
public sealed class InApplicationCopyTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Renewed = 3049;
    private const string LeaseName = "nightly";
    private static readonly TimeSpan Day = TimeSpan.FromHours(24);

    private int _folders;

    private string Copy => $"{Database}_copy";

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public Task Fencing_tokens_do_not_repeat_after_pg_restore(InstanceConnections connections) => RestoreDumpAsync(connections);

    [Theory]
    [InlineData("coordinator*")]
    [InlineData("coordinator")]
    public async Task Fencing_tokens_do_not_repeat_after_a_data_only_restore(string schemas)
    {
        IHost instance = await StartInstanceAsync();
        string dump = await Server.DumpAsync(Database, "--data-only", "--schema", schemas);
        long token = await TakeLeaseAndStopAsync(instance);

        await ExecuteAsync(
            $"""
            DO $$ BEGIN EXECUTE (
                SELECT 'TRUNCATE ' || string_agg(schemaname || '.' || tablename, ', ') FROM pg_tables WHERE schemaname LIKE '{schemas.Replace('*', '%')}');
            END $$
            """);
        await Server.RestoreAsync(Database, dump, "--data-only", "--single-transaction");

        await AssertRecoversAsync(token);
    }

    [Fact]
    public async Task Fencing_tokens_do_not_repeat_in_a_database_created_from_a_template()
    {
        await StopAsync(await StartInstanceAsync());
        await Server.ExecuteAsync($"CREATE DATABASE {Copy} TEMPLATE {Database}");
        long token = await TakeLeaseAndStopAsync(await StartInstanceAsync());

        await ReplaceWithCopyAsync();

        await AssertRecoversAsync(token);
    }

    [Fact]
    public async Task Fencing_tokens_do_not_repeat_in_a_database_copied_after_a_start_with_TrustStorage()
    {
        await StopAsync(await StartInstanceAsync());
        await StopAsync(await StartInstanceAsync(trustStorage: true));
        await Server.ExecuteAsync($"CREATE DATABASE {Copy} TEMPLATE {Database}");
        long token = await TakeLeaseAndStopAsync(await StartInstanceAsync());

        await ReplaceWithCopyAsync();

        await AssertRecoversAsync(token);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Fencing_tokens_do_not_repeat_on_a_logical_replica_that_lagged()
    {
        await Server.StopAsync();
        await Server.StartAsync("wal_level=logical", "wal_retrieve_retry_interval=50ms", "max_logical_replication_workers=6");
        IHost instance = await StartInstanceAsync();
        await Server.ExecuteAsync($"CREATE DATABASE {Copy}");
        await Server.RestoreAsync(Copy, await Server.DumpAsync(Database, "--schema-only"));
        await ExecuteAsync("CREATE PUBLICATION everything FOR ALL TABLES");
        await ExecuteAsync("SELECT pg_create_logical_replication_slot('replica', 'pgoutput')");
        await using (NpgsqlConnection replica = await Server.ConnectAsync(Copy))
        {
            await QueryAsync(
                replica, $"CREATE SUBSCRIPTION replica CONNECTION '{Server.ConnectionInfo(Database)}' PUBLICATION everything WITH (create_slot = false)");
            using CancellationTokenSource timeout = new(WaitTimeout);
            while (await QueryAsync(replica, "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel") is not true)
                await Task.Delay(20, timeout.Token);
            await QueryAsync(replica, "DROP SUBSCRIPTION replica");
        }
        long token = await TakeLeaseAndStopAsync(instance);

        await ReplaceWithCopyAsync();

        await AssertRecoversAsync(token);
    }

    [Fact]
    public async Task Fencing_tokens_do_not_repeat_after_restoring_a_dump_of_an_earlier_version()
    {
        IHost instance = await StartInstanceAsync();
        await RemoveOriginAsync();
        string dump = await Server.DumpAsync(Database);
        long token = await TakeLeaseAndStopAsync(instance);

        await RecreateFromAsync(dump);

        await AssertRecoversAsync(token);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_restored_database_triggers_data_loss_recovery_only_once()
    {
        await RestoreDumpAsync(InstanceConnections.ThroughDatabase);
        await AssertLeaseSurvivesAsync();

        // Make the restored database look as if an earlier Coordinator version had used it.
        await RemoveOriginAsync();
        await AssertLeaseSurvivesAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Leases_survive_database_maintenance_restarts_and_transaction_id_wraparound()
    {
        await using PostgresServer own = new();
        await own.InitializeAsync();
        string database = await own.CreateDatabaseAsync(), connectionString = own.ConnectionString(database);
        await TakeLeaseAndStopAsync(await StartInstanceAsync(connectionString: connectionString));

        await using (NpgsqlConnection connection = await own.ConnectAsync(database))
        {
            foreach (string statement in (string[])["VACUUM FULL", "CLUSTER coordinator.cluster USING cluster_pkey", "REINDEX SCHEMA coordinator"])
                await QueryAsync(connection, statement);
        }
        await own.WrapTransactionIdsAsync();

        await AssertLeaseSurvivesAsync(connectionString);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Leases_survive_a_suspected_database_copy_if_a_running_instance_confirmed_that_no_write_was_lost()
    {
        IHost instance = await StartInstanceAsync();
        await Of(instance).Leases.AcquireAsync(LeaseName, "first", Day, renews: false);

        await ExecuteAsync("UPDATE coordinator.cluster SET groups = groups");
        await Server.StopAsync();
        await Server.StartAsync();
        await PutAsync(instance, "after");
        await StopAsync(instance);

        await AssertLeaseSurvivesAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_released_lease_does_not_extend_the_grace_period_after_pg_upgrade()
    {
        IHost instance = await StartInstanceAsync();
        ConfigRevision first = await Of(instance).Configuration.PutAsync("color", "green");
        await Of(instance).Configuration.PutAsync("color", "blue");
        LeaseHandle lease = await Of(instance).Leases.AcquireAsync(LeaseName, "first", Day, renews: false);
        await lease.ReleaseAsync();
        await StopAsync(instance);

        await Server.UpgradeAsync();

        using NotedLogs logs = new();
        instance = await StartInstanceAsync(logs);
        Assert.Contains("for 60 s ", await logs.FirstAsync(Renewed).WaitAsync(WaitTimeout), StringComparison.Ordinal);
        Assert.Equal("green", (await Of(instance).Configuration.GetAsync("color", new ReadOptions { Revision = first.Revision }))?.GetString());
        await AssertGrantsResumeAboveAsync(instance, lease.FencingToken);
    }

    [Fact]
    public async Task A_released_lease_extends_the_grace_period_after_a_database_restore()
    {
        IHost instance = await StartInstanceAsync();
        await (await Of(instance).Leases.AcquireAsync(LeaseName, "first", Day, renews: false)).ReleaseAsync();
        string dump = await Server.DumpAsync(Database);
        ConfigRevision lost = await Of(instance).Configuration.PutAsync("color", "blue");
        await TakeLeaseAndStopAsync(instance);

        await RecreateFromAsync(dump);

        using NotedLogs logs = new();
        instance = await StartInstanceAsync(logs);
        await Assert.ThrowsAsync<RevisionCompactedException>(() => Of(instance).Configuration.GetAsync("color", new ReadOptions { Revision = lost.Revision }));
        Assert.Contains("for 24 h ", await logs.FirstAsync(Renewed).WaitAsync(WaitTimeout), StringComparison.Ordinal);
    }

    private static async Task<object?> QueryAsync(NpgsqlConnection connection, string sql)
    {
        await using NpgsqlCommand command = new(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    private static async Task AssertGrantsResumeAboveAsync(IHost instance, long token)
    {
        CoordinatorException rejection = await Assert.ThrowsAsync<CoordinatorException>(() => Of(instance).Leases.TryAcquireAsync(LeaseName, "second", Day));
        Assert.Equal(ErrorCode.GrantsHeldBack, rejection.Code);
        await SilosInMemory.ExecuteAsync(
            instance.GetRunningHost()!.Groups[0], new Command { EndHoldBack = new EndHoldBack() });
        LeaseHandle next = await Of(instance).Leases.AcquireAsync(LeaseName, "second", Day, renews: false);
        Assert.True(next.FencingToken > token);
    }

    private async Task RestoreDumpAsync(InstanceConnections connections)
    {
        IHost instance = await StartInstanceAsync(connections: connections);
        // Exclude the Orleans membership rows. Otherwise, the next instance would first wait for the stopped instance
        // to be declared dead.
        string dump = await Server.DumpAsync(Database, "--exclude-table-data", "coordinator_orleans.(member|activation|instance_keeper)");
        long token = await TakeLeaseAndStopAsync(instance);

        await RecreateFromAsync(dump);

        await AssertRecoversAsync(token, connections);
    }

    private async Task RecreateFromAsync(string dump)
    {
        await Server.ExecuteAsync($"CREATE DATABASE {Copy}");
        await Server.RestoreAsync(Copy, dump);
        await ReplaceWithCopyAsync();
    }

    private async Task ReplaceWithCopyAsync()
    {
        await Server.DropDatabaseAsync(Database);
        await Server.ExecuteAsync($"ALTER DATABASE {Copy} RENAME TO {Database}");
    }

    /// <summary>
    /// Deletes the record that identifies the original database of the Coordinator rows. Earlier Coordinator versions
    /// do not write this record.
    /// </summary>
    private Task RemoveOriginAsync() => ExecuteAsync("DELETE FROM coordinator_orleans.peer_witness WHERE peer_id = 0");

    private async Task<long> TakeLeaseAndStopAsync(IHost instance)
    {
        LeaseHandle lease = await Of(instance).Leases.AcquireAsync(LeaseName, "first", Day, renews: false);
        await StopAsync(instance);
        return lease.FencingToken;
    }

    private async Task AssertRecoversAsync(long lostToken, InstanceConnections connections = InstanceConnections.ThroughDatabase)
    {
        using NotedLogs logs = new();
        IHost instance = await StartInstanceAsync(logs, connections);
        await AssertGrantsResumeAboveAsync(instance, lostToken);
        Assert.Contains("logical copy", await logs.FirstAsync(Renewed).WaitAsync(WaitTimeout), StringComparison.Ordinal);
        await StopAsync(instance);
    }

    private async Task AssertLeaseSurvivesAsync(string? connectionString = null)
    {
        using NotedLogs logs = new();
        IHost instance = await StartInstanceAsync(logs, connectionString: connectionString);
        Assert.Null(await Of(instance).Leases.TryAcquireAsync(LeaseName, "third", Day));
        Assert.False(logs.FirstAsync(Renewed).IsCompleted);
        await StopAsync(instance);
    }

    /// <summary>Starts an instance and waits until it serves requests.</summary>
    private async Task<IHost> StartInstanceAsync(
        NotedLogs? logs = null, InstanceConnections connections = InstanceConnections.ThroughDatabase, string? connectionString = null,
        bool trustStorage = false)
    {
        HostApplicationBuilder builder = Builder(connectionString, Path.Combine(Folder, $"{++_folders}"));
        builder.Services.Configure<InstanceOptions>(options => (options.Connections, options.TrustStorage) = (connections, trustStorage));
        if (logs is not null)
            builder.Logging.AddProvider(logs);
        IHost instance = await StartAsync(builder);
        await PutAsync(instance, "started");
        return instance;
    }
}
