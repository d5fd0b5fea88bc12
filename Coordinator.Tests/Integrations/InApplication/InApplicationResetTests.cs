using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Coordinator.Peers.Storage.Schema;
using Coordinator.Replica.State;
using Coordinator.Server.Instances;
using Coordinator.Server.Instances.Tools;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests applications whose database is emptied or recreated, between two starts or while they run.</summary>
[Trait("Category", "Slow")]
public sealed class InApplicationResetTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Quarantined = 3001;
    private const int Unavailable = 4501;

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task A_running_test_host_serves_the_next_request_after_every_kind_of_reset(InstanceConnections connections)
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = In("Testing", connections);
        builder.Logging.AddProvider(logs);
        builder.Services.AddScheduledJob<Report>("reports/yearly", job => job.Schedule = "0 0 1 1 *");
        builder.Configuration.AddCoordinator("app/");
        IHost instance = await StartAsync(builder);
        CoordinatorClient client = Of(instance);
        int round = 0;
        foreach (Func<Task> reset in (Func<Task>[])[TruncateAsync, DeleteAsync, RecreateAsync])
        {
            await using LockHandle old = await client.Locks.AcquireAsync("orders", WaitTimeout);
            LeaseHandle lease = await client.Leases.AcquireAsync("nightly", "test", TimeSpan.FromHours(1), renews: false);
            string key = $"Round{++round}";
            await client.Configuration.PutAsync($"app/{key}", "set");
            await UntilAsync(() => builder.Configuration[key] is not null);

            await reset();

            // These requests are sent before the instance has noticed the reset, and none of them is repeated.
            Task<ConfigRevision> put = client.Configuration.PutAsync("a", key);
            Task<LockHandle> brief = client.Locks.AcquireAsync("brief", TimeSpan.FromMilliseconds(1));
            await using LockHandle? tried = await client.Locks.TryAcquireAsync("tried");
            Assert.NotNull(tried);
            await (await brief).DisposeAsync();
            await put;
            Assert.True(old.LostToken.IsCancellationRequested);
            Assert.True(lease.LostToken.IsCancellationRequested);
            await using LockHandle? next = await client.Locks.TryAcquireAsync("orders");
            Assert.True(next?.FencingToken > old.FencingToken);
            Assert.Null(await client.Configuration.GetAsync($"app/{key}"));
            await UntilAsync(() => builder.Configuration[key] is null);
            using CancellationTokenSource timeout = new(WaitTimeout);
            while (await client.Jobs.GetAsync("reports/yearly", timeout.Token) is null)
                await Task.Delay(10, timeout.Token);
        }
        Assert.Equal(connections == InstanceConnections.ThroughDatabase, await IsThroughDatabaseAsync());
        Assert.False(logs.FirstAsync(Quarantined).IsCompleted);
    }

    [Fact]
    public async Task A_test_host_stops_promptly_after_a_reset_and_the_next_host_starts()
    {
        IHost first = await StartAsync(In("IntegrationTests"));
        await PutAsync(first, "1");
        await TruncateAsync();
        // The default shutdown timeout would end the wait for Orleans after 30 s.
        await StopAsync(first).WaitAsync(TimeSpan.FromSeconds(25));

        IHost second = await StartAsync(In("IntegrationTests"));
        await using LockHandle? held = await Of(second).Locks.TryAcquireAsync("orders");
        Assert.NotNull(held);
    }

    /// <remarks>Set COORDINATOR_RESETS to run more rounds.</remarks>
    [Fact]
    public async Task Two_instances_exclude_each_other_after_resets_that_interrupt_their_recovery()
    {
        int rounds = int.TryParse(Environment.GetEnvironmentVariable("COORDINATOR_RESETS"), out int many) ? many : 1;
        Random random = new(46);
        IHost first = await StartAsync(In("Development")), second = await StartAsync(In("Development"));
        for (int round = 0; round < rounds; round++)
        {
            for (int i = 0; i < 3; i++)
            {
                // The delay only varies the step of the recovery that the reset interrupts.
                await Task.Delay(random.Next(400));
                await TruncateAsync();
            }
            await using LockHandle held = await Of(first).Locks.AcquireAsync($"orders/{round}", WaitTimeout);
            Assert.Null(await Of(second).Locks.TryAcquireAsync($"orders/{round}"));
        }
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task Instances_that_start_and_write_never_deadlock_with_a_reset(InstanceConnections connections)
    {
        await StartAndWriteDuringResetsAsync(connections, ConnectionString);

        Assert.False(await HasDeadlockedAsync());
    }

    [Theory]
    [InlineData("schema_version")]
    [InlineData("cluster")]
    [InlineData("peer")]
    [InlineData("snapshot_chunk")]
    [InlineData("log_batch")]
    public async Task Reading_the_settings_at_the_start_waits_for_a_slow_reset_without_holding_a_table(string firstLocked)
    {
        await StopAsync(await StartAsync(In("Testing")));
        InstanceDatabase database = InstanceDatabase.Of(new() { ConnectionString = ConnectionString }, isResettable: true);
        await using NpgsqlConnection reset = await LockAsync($"coordinator.{firstLocked}");

        Task<CoordinationState> read = StoredStateReader.ReadAsync(database, CancellationToken.None);
        await UntilBlockingAsync(reset);
        await using NpgsqlCommand lockOthers = new(
            "LOCK coordinator.schema_version, coordinator.cluster, coordinator.peer, coordinator.log, coordinator.log_batch, coordinator.snapshot_chunk",
            reset);
        await lockOthers.ExecuteNonQueryAsync();
        await StallAsync(reset, TimeSpan.FromSeconds(1));

        Assert.True((await read).AppliedIndex > 0);
    }

    [PgBouncerTheory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task Instances_behind_a_pooler_never_deadlock_with_a_reset(InstanceConnections connections)
    {
        await using (PgBouncer pooler = await PgBouncer.StartAsync(Server))
        {
            await StartAndWriteDuringResetsAsync(connections, pooler.ConnectionString(Database));
            Assert.Equal("", await pooler.ReadSessionStateAsync(Database));
        }

        Assert.False(await HasDeadlockedAsync());
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task In_production_a_running_instance_rejects_a_recreated_database_until_it_is_restored(InstanceConnections connections)
    {
        HostApplicationBuilder builder = In("Production", connections);
        // The option applies only to the start, even if the operator forgets to remove it.
        builder.Configuration["Coordinator:TrustStorage"] = "true";
        builder.Services.AddHealthChecks().AddCoordinator();
        IHost instance = await StartAsync(builder);
        await PutAsync(instance, "kept");
        string dump = await Server.DumpAsync(Database, "--exclude-table-data", "coordinator_orleans.(member|activation)");

        await RecreateAsync();

        HealthCheckService health = instance.Services.GetRequiredService<HealthCheckService>();
        using CancellationTokenSource timeout = new(WaitTimeout);
        HealthReport report = await health.CheckHealthAsync(timeout.Token);
        while (report.Entries["coordinator-ready"].Description?.Contains("TrustStorage", StringComparison.Ordinal) != true)
        {
            await Task.Delay(20, timeout.Token);
            report = await health.CheckHealthAsync(timeout.Token);
        }
        Assert.Equal(HealthStatus.Unhealthy, report.Entries["coordinator-ready"].Status);
        // A restarted container would forget the cluster and create a new one.
        Assert.Equal(HealthStatus.Healthy, report.Entries["coordinator-live"].Status);
        Assert.False(await IsTrueAsync("SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname LIKE 'coordinator%')"));

        await Server.RestoreAsync(Database, dump, "--single-transaction");
        Assert.Equal("kept", (await Of(instance).Configuration.GetAsync("a"))?.GetString());
    }

    [Fact]
    public async Task In_production_a_new_primary_instance_does_not_recreate_a_dropped_schema()
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = In("Production", InstanceConnections.ThroughDatabase);
        builder.Configuration["Coordinator:TrustStorage"] = "true";
        builder.Logging.AddProvider(logs);
        IHost instance = await StartAsync(builder);
        await PutAsync(instance, "1");

        await ExecuteAsync("DROP SCHEMA coordinator CASCADE");
        // A new connection makes the instance take the primary role again.
        await ExecuteAsync("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()");

        await logs.FirstAsync(Unavailable).WaitAsync(WaitTimeout);
        Assert.False(await IsTrueAsync("SELECT to_regnamespace('coordinator') IS NOT NULL"));
    }

    [Fact]
    public async Task A_reset_that_deletes_only_the_markers_of_a_new_cluster_causes_no_grace_period()
    {
        await StopAsync(await StartAsync(In("Testing")));
        await ExecuteAsync("TRUNCATE coordinator_orleans.peer_witness");

        await using LockHandle? held = await Of(await StartAsync(In("Testing"))).Locks.TryAcquireAsync("orders");
        Assert.NotNull(held);
    }

    [Fact]
    public async Task In_production_an_emptied_database_is_rejected_at_the_start_and_the_advice_works()
    {
        await StopAsync(await StartAsync(In("Production", InstanceConnections.ThroughDatabase)));
        await TruncateAsync();
        // A new container has no files, so only the empty tables reveal the loss.
        Assert.Contains("was emptied", await RejectionAsync(Path.Combine(Folder, "container")), StringComparison.Ordinal);

        HostApplicationBuilder trusting = In("Production", InstanceConnections.ThroughDatabase);
        trusting.Configuration["Coordinator:TrustStorage"] = "true";
        await StopAsync(await StartAsync(trusting));
        IHost next = await StartAsync(In("Production"));
        await using (LockHandle? held = await Of(next).Locks.TryAcquireAsync("orders"))
            Assert.NotNull(held);
        await StopAsync(next);

        await Server.DropDatabaseAsync(Database);
        Assert.Contains("does not exist", await RejectionAsync(Folder), StringComparison.Ordinal);
        await Server.ExecuteAsync($"CREATE DATABASE {Database}");
        Assert.Contains("contains no cluster", await RejectionAsync(Folder), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_emptied_schema_of_every_version_is_rejected_until_it_is_repaired()
    {
        Assert.Equal(SchemaMigrations.Version, EmptiedSchemaDetector.ColumnOfStep.Length);
        SchemaMigrationStep[] steps = [.. SchemaMigrations.Steps.Select(step => new SchemaMigrationStep(step.Sql))];
        await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
        for (int version = 1; version <= steps.Length; version++)
        {
            await SchemaMigrator.MigrateAsync(connection, steps[..version]);
            await TruncateAsync();
            await Assert.ThrowsAsync<EmptiedSchemaException>(() => SchemaMigrator.MigrateAsync(connection, steps));
            await EmptiedSchemaDetector.RepairAsync(connection, CancellationToken.None);
            Assert.Equal(version, await SchemaMigrator.ReadVersionAsync(connection, steps.Length));
        }
    }

    private async Task<string> RejectionAsync(string folder)
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder(folder: folder);
        builder.Logging.AddProvider(logs);
        await StopAsync(await StartAsync(builder));
        string rejection = await logs.FirstAsync(Unavailable).WaitAsync(WaitTimeout);
        Assert.Contains("Coordinator:TrustStorage", rejection, StringComparison.Ordinal);
        Assert.DoesNotContain("--restore", rejection, StringComparison.Ordinal);
        return rejection;
    }

    private HostApplicationBuilder In(string environment, InstanceConnections? connections = null)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings { EnvironmentName = environment });
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", ConnectionString)]);
        builder.Services.Configure<CoordinatorClientOptions>(options => (options.RequestTimeout, options.SessionTtl) = (WaitTimeout, WaitTimeout));
        builder.AddCoordinator("shop", options =>
        {
            options.DataFolder = Folder;
            if (connections is { } chosen)
                options.Connections = chosen;
        });
        return builder;
    }

    /// <summary>Empties all tables with one statement, as Respawn does.</summary>
    private Task TruncateAsync() => ExecuteAsync(
        """
        DO $$ BEGIN EXECUTE (
            SELECT 'TRUNCATE ' || string_agg(schemaname || '.' || tablename, ', ') FROM pg_tables WHERE schemaname LIKE 'coordinator%');
        END $$
        """);

    private async Task StartAndWriteDuringResetsAsync(InstanceConnections connections, string connectionString)
    {
        await StopAsync(await StartInstanceAsync());
        using CancellationTokenSource finished = new();
        Task resetting = LockTablesInRandomOrderAsync(finished.Token);

        IHost[] instances = [await StartAndWriteAsync(), await StartAndWriteAsync()];

        await finished.CancelAsync();
        await resetting;
        foreach (IHost instance in instances)
            await StopAsync(instance);

        Task<IHost> StartInstanceAsync()
        {
            HostApplicationBuilder builder = In("Testing", connections);
            builder.Configuration["ConnectionStrings:shop"] = connectionString;
            builder.Configuration.AddCoordinator("app/");
            return StartAsync(builder);
        }

        async Task<IHost> StartAndWriteAsync()
        {
            IHost instance = await StartInstanceAsync();
            for (int write = 0; write < 100; write++)
                await PutAsync(instance, $"{write}");
            return instance;
        }
    }

    /// <remarks>PostgreSQL chooses the victim by timing, so every deadlock could have failed a reset.</remarks>
    private async Task<bool> HasDeadlockedAsync()
    {
        // Each backend has reported its deadlocks when it exits.
        using CancellationTokenSource timeout = new(WaitTimeout);
        while (await IsTrueAsync("SELECT count(*) > 1 FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'"))
            await Task.Delay(20, timeout.Token);

        return await IsTrueAsync("SELECT deadlocks > 0 FROM pg_stat_database WHERE datname = current_database()");
    }

    /// <summary>Repeatedly takes the locks of <see cref="TruncateAsync"/>, but keeps the rows.</summary>
    private async Task LockTablesInRandomOrderAsync(CancellationToken finished)
    {
        await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
        await using NpgsqlCommand prepare = new("SELECT setseed(0.46), set_config('deadlock_timeout', '1min', false)", connection);
        await prepare.ExecuteNonQueryAsync(CancellationToken.None);
        await using NpgsqlCommand reset = new(
            """
            DO $$ DECLARE name text; BEGIN
                FOR name IN SELECT schemaname || '.' || tablename FROM pg_tables WHERE schemaname LIKE 'coordinator%' ORDER BY random() LOOP
                    EXECUTE 'LOCK ' || name;
                    PERFORM pg_sleep(0.001);
                END LOOP;
            END $$
            """,
            connection);
        while (!finished.IsCancellationRequested)
        {
            await reset.ExecuteNonQueryAsync(CancellationToken.None);
            await Task.Delay(TimeSpan.FromMilliseconds(200), finished).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private Task DeleteAsync() => ExecuteAsync(
        """
        DO $$ BEGIN EXECUTE (
            SELECT string_agg('DELETE FROM ' || schemaname || '.' || tablename, '; ' ORDER BY tablename) FROM pg_tables WHERE schemaname LIKE 'coordinator%');
        END $$
        """);

    private async Task RecreateAsync()
    {
        await Server.DropDatabaseAsync(Database);
        await Server.ExecuteAsync($"CREATE DATABASE {Database}");
    }

    private sealed class Report : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => Task.CompletedTask;
    }
}
